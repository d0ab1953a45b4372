import type { BrokerAddress } from '../../../../admin/cluster/cluster.ts'
import { deletion } from '../../../../admin/deletion.ts'
import { groupExists } from '../../../../admin/groups/group-progress.ts'
import { oneOf, required, requiredInteger } from '../../../../admin/option.ts'
import { rowOfBody } from '../../../../admin/output/json-rows.ts'
import { namesOf } from '../../../../admin/output/rows.ts'
import { done, NothingDeletedError, type Row, table, type Verb, verb } from '../../../../admin/verb.ts'
import { brokerOptions } from '../../../../admin/verbs/selection.ts'
import { pushAll } from '../../../../base/lists.ts'
import { javaPropertiesText } from '../../../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'

const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const
const group = required('group', 'name of the consumer group')

/** Returns a row for each group that has its own limit or reads old messages, and rows for the general limits. */
function groupRows(broker: string, info: JsonFields): Row[] {
  const limits = info.table('configTable', Number)
  const pulled = info.table('runtimeTable', (reader) => Number(Object(reader).coldAcc))
  const general = info.number('cgColdReadThreshold')
  const row = (group: string, pulledBytes: number | undefined, limitBytes: number): Row => ({
    broker,
    group,
    pulledBytes,
    limitBytes,
  })
  const groups = [...new Set([...limits.keys(), ...pulled.keys()])].sort()
  return [
    ...groups.map((name) => row(name, pulled.get(name) ?? 0, limits.get(name) ?? general)),
    row('(each other group)', undefined, general),
    row('(all together)', info.number('globalAcc'), info.number('globalColdReadThreshold')),
  ]
}

const showVerb = verb('cold-read', 'show', {
  about: 'show how many bytes of old messages groups pull, and their limits',
  empty: 'No broker has such limits.',
  options: brokerOptions,
  mqadmin: { name: 'getColdDataFlowCtrInfo', flags: brokerFlags },
  async run({ cluster }, input) {
    const rows: Row[] = []
    const jsonRows: Row[] = []
    for (const { address, brokerName } of await cluster.readableBrokers(input)) {
      const { body } = await cluster.broker(address, RequestCode.GET_COLD_DATA_FLOW_CTR_INFO)
      for (const [name, value] of Object.entries(rowOfBody(body)))
        jsonRows.push({ broker: brokerName, name, value })
      pushAll(rows, groupRows(brokerName, JsonFields.ofBody(body, 'limits')))
    }
    return { ...table(rows), jsonRows }
  },
})

const limitVerb = verb('cold-read', 'limit', {
  about: 'limit how many bytes of old messages a group pulls in 5 s',
  options: {
    group,
    bytes: requiredInteger({ min: 0, max: Number.MAX_SAFE_INTEGER }, 'bytes in 5 s'),
    ...brokerOptions,
  },
  positional: ['group', 'bytes'],
  mqadmin: {
    name: 'updateColdDataFlowCtrGroupConfig',
    flags: { ...brokerFlags, 'g,consumerGroup': 'group', 'v,threshold': 'bytes' },
  },
  async run({ cluster }, input) {
    const masters = await cluster.masters(input)
    const body = Buffer.from(javaPropertiesText([[input.group, String(input.bytes)]]))
    const isKnown = await groupExists(cluster, input.group, input)
    let isOff = false
    for (const { address } of masters) {
      const { extFields } = await cluster.broker(
        address,
        RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG,
        {},
        body,
      )
      isOff ||= extFields.coldDataFlowControlEnable === 'false'
    }
    const todo = isOff ? ' The limit applies after: ternmq broker set coldDataFlowControlEnable true' : ''
    // A missing group is no error, because its first consumer may create it later.
    if (!isKnown)
      return done(
        `Group ${input.group} does not exist. Its limit is stored on ${namesOf(masters)}, and has no effect until it does. To remove it: ternmq cold-read unlimit ${input.group}`,
      )
    return done(
      `Group ${input.group} may pull ${input.bytes} bytes of old messages in 5 s on ${namesOf(masters)}.${todo}`,
    )
  },
})

const unlimitVerb = deletion('cold-read', 'unlimit', {
  about: 'remove the limit of a group',
  options: { group, ...brokerOptions },
  positional: ['group'],
  mqadmin: {
    name: 'removeColdDataFlowCtrGroupConfig',
    flags: { ...brokerFlags, 'g,consumerGroup': 'group' },
  },
  async run({ cluster }, input) {
    const masters: BrokerAddress[] = []
    for (const master of await cluster.masters(input)) {
      const { body } = await cluster.broker(master.address, RequestCode.GET_COLD_DATA_FLOW_CTR_INFO)
      const limits = JsonFields.ofBody(body, 'limits').table('configTable', (value) => value)
      if (limits.has(input.group)) masters.push(master)
    }
    if (masters.length === 0)
      throw new NothingDeletedError(
        'notFound',
        `Group ${input.group} has no limit. ternmq cold-read show lists all.`,
      )
    for (const { address } of masters)
      await cluster.broker(
        address,
        RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG,
        {},
        Buffer.from(input.group),
      )
    return done(`Removed the limit of group ${input.group} on ${namesOf(masters)}.`)
  },
})

/** RocketMQ's values for madvise on Linux. */
const madviseValues = { normal: '0', random: '1' } as const

const readAheadVerb = verb('cold-read', 'read-ahead', {
  about: 'switch read-ahead in the commit log on or off',
  options: {
    mode: oneOf('normal', ['normal', 'random', '0', '1'], 'normal: on, random: off'),
    ...brokerOptions,
  },
  positional: ['mode'],
  mqadmin: {
    name: 'setCommitLogReadAheadMode',
    flags: { ...brokerFlags, 'm,commitLogReadAheadMode': 'mode' },
  },
  async run({ cluster }, input) {
    const masters = await cluster.masters(input)
    const { mode } = input
    const fields = { READ_AHEAD_MODE: mode === 'normal' || mode === 'random' ? madviseValues[mode] : mode }
    for (const { address } of masters)
      await cluster.broker(address, RequestCode.SET_COMMITLOG_READ_MODE, fields)
    return done(`Read-ahead is now ${mode} on ${namesOf(masters)}.`)
  },
})

export const coldReadVerbs: readonly Verb[] = [showVerb, limitVerb, unlimitVerb, readAheadVerb]
