import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import { javaPropertiesText } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { deleteKey } from '../cluster/namesrv-keys.ts'
import { deletion } from '../deletion.ts'
import { required } from '../option.ts'
import { settingChanged, settingRows, settingsTable } from '../output/setting-rows.ts'
import { done, type Row, record, table, type Verb, verb } from '../verb.ts'

const broker = required('name', 'name of the broker')
const kvKeyOptions = {
  namespace: required('namespace', 'namespace, such as ORDER_TOPIC_CONFIG'),
  key: required('key', 'key in the namespace'),
}

const showConfigVerb = verb('namesrv', 'config', {
  about: 'show the settings of the NameServers',
  empty: 'The NameServers have no settings.',
  options: {},
  mqadmin: { name: 'getNamesrvConfig', flags: {} },
  api: { changes: false, rows: 'NamesrvSetting' },
  async run(context) {
    const { cluster } = context
    const servers = cluster.client.admin.namesrvAddresses.map((address) => ({
      address,
      brokerName: 'NameServer',
    }))
    const { items, failure } = await listOfAll(context, servers, async ({ address }) => {
      const { body } = await cluster.broker(address, RequestCode.GET_NAMESRV_CONFIG)
      return settingRows(body).map((row) => ({ namesrv: address, ...row }))
    })
    return { ...settingsTable(items, 'namesrv'), failure }
  },
})

const setConfigVerb = verb('namesrv', 'set', {
  about: 'change a setting of running NameServers',
  options: { name: required('name', 'name of the setting'), value: required('value', 'new value') },
  positional: ['name', 'value'],
  mqadmin: { name: 'updateNamesrvConfig', flags: { 'k,key': 'name', 'v,value': 'value' } },
  async run({ cluster }, { name, value }) {
    const body = Buffer.from(javaPropertiesText([[name, value]]))
    const responses = await cluster.eachNamesrv(RequestCode.UPDATE_NAMESRV_CONFIG, {}, body)
    return settingChanged(
      [...responses].map(([, response]) => response),
      { name, value },
      `${name} is now ${value || 'empty'}.`,
    )
  },
})

const putKv = verb('namesrv', 'put', {
  about: 'set the value of a key in a namespace',
  options: { ...kvKeyOptions, value: required('value', 'new value') },
  positional: ['namespace', 'key', 'value'],
  mqadmin: {
    name: 'updateKvConfig',
    flags: { 's,namespace': 'namespace', 'k,key': 'key', 'v,value': 'value' },
  },
  async run({ cluster }, fields) {
    await cluster.eachNamesrv(RequestCode.PUT_KV_CONFIG, fields)
    return done(
      `Key ${fields.key} of namespace ${fields.namespace} is now ${fields.value || 'empty'}.`,
      fields,
    )
  },
})

const getKv = verb('namesrv', 'get', {
  about: 'show the value of a key in a namespace',
  options: kvKeyOptions,
  positional: ['namespace', 'key'],
  async run({ cluster }, fields) {
    const { extFields } = await cluster.namesrv(RequestCode.GET_KV_CONFIG, fields)
    return record({ ...fields, value: extFields.value })
  },
})

const listKv = verb('namesrv', 'list', {
  about: 'list all keys of a namespace',
  empty: ({ namespace }) => `Namespace ${namespace} has no keys.`,
  options: { namespace: kvKeyOptions.namespace },
  positional: ['namespace'],
  async run({ cluster }, fields) {
    const { body } = await cluster.namesrv(RequestCode.GET_KVLIST_BY_NAMESPACE, fields)
    return table(
      [...decodeKvTable(body)].map(([key, value]) => ({ key, value })),
      ['key', 'value'],
    )
  },
})

const deleteKv = deletion('namesrv', 'delete', {
  about: 'delete a key in a namespace',
  options: kvKeyOptions,
  positional: ['namespace', 'key'],
  mqadmin: { name: 'deleteKvConfig', flags: { 's,namespace': 'namespace', 'k,key': 'key' } },
  async run({ cluster }, fields) {
    await deleteKey(cluster, fields, `Namespace ${fields.namespace} has no key ${fields.key}.`)
    return done(`Deleted key ${fields.key} of namespace ${fields.namespace}.`, fields)
  },
})

const wipeWritePermVerb = verb('namesrv', 'wipe-write', {
  about: 'stop producers from sending to a broker for now; to retire it, use cluster drain-group',
  options: { broker },
  positional: ['broker'],
  destroys: (input) => input.broker,
  isLossless: true,
  isSureInScripts: true,
  effect: (input) => `All producers will stop sending to ${input.broker}.`,
  mqadmin: { name: 'wipeWritePerm', flags: { 'b,brokerName': 'broker' } },
  async run({ cluster }, { broker: brokerName }) {
    const rows: Row[] = []
    for (const [namesrv, { extFields }] of await cluster.eachNamesrv(RequestCode.WIPE_WRITE_PERM_OF_BROKER, {
      brokerName,
    }))
      rows.push({ namesrv, topics: extFields.wipeTopicCount })
    // Report an unknown broker name only if no topic changed, as a stopped broker is unregistered but still has topics.
    if (rows.every(({ topics }) => topics === '0')) await cluster.selectedBrokers({ broker: brokerName })
    return table(rows, undefined, `To undo: ternmq namesrv add-write ${brokerName}`)
  },
})

const addWritePermVerb = verb('namesrv', 'add-write', {
  about: 'let producers send to a broker again, after wipe-write',
  options: { broker },
  positional: ['broker'],
  mqadmin: { name: 'addWritePerm', flags: { 'b,brokerName': 'broker' } },
  async run({ cluster }, { broker: brokerName }) {
    await cluster.selectedBrokers({ broker: brokerName })
    const rows: Row[] = []
    for (const [namesrv, { extFields }] of await cluster.eachNamesrv(RequestCode.ADD_WRITE_PERM_OF_BROKER, {
      brokerName,
    }))
      rows.push({ namesrv, topics: extFields.addTopicCount })
    return table(rows)
  },
})

export const namesrvVerbs: readonly Verb[] = [
  showConfigVerb,
  setConfigVerb,
  putKv,
  getKv,
  listKv,
  deleteKv,
  wipeWritePermVerb,
  addWritePermVerb,
]
