import type { Cluster } from '../../../../admin/cluster/cluster.ts'
import { deletion } from '../../../../admin/deletion.ts'
import { flag, required, requiredInteger, text } from '../../../../admin/option.ts'
import { done, type Row, record, table, type Verb, verb } from '../../../../admin/verb.ts'
import { brokerOptions } from '../../../../admin/verbs/selection.ts'
import { javaPropertiesText, parseJavaProperties } from '../../../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'

const requirementText =
  'This requires the host:port of a RocketMQ controller (controllerAddr in the settings of its brokers). TernMQ has no controller.'

const controller = required('host:port', 'address of a controller, or several joined by ;')
const controllerFlag = { 'a,controllerAddress': 'controller' } as const
const replicaOptions = {
  controller,
  cluster: required('cluster', 'cluster of the broker'),
  name: required('broker', 'name of the broker'),
}
const BROKER_ID = { min: 0, max: Number.MAX_SAFE_INTEGER }

const metadataVerb = verb('controller', 'metadata', {
  about: 'show the leader and the members of a group of controllers',
  options: { controller },
  positional: ['controller'],
  needs: requirementText,
  mqadmin: { name: 'getControllerMetaData', flags: controllerFlag },
  async run({ cluster }, input) {
    const [address = ''] = addressesOf(input.controller)
    const { extFields } = await cluster.broker(address, RequestCode.CONTROLLER_GET_METADATA_INFO)
    const { group, controllerLeaderId, controllerLeaderAddress, isLeader, peers } = extFields
    return record({ group, controllerLeaderId, controllerLeaderAddress, isLeader, peers })
  },
})

const replicasVerb = verb('controller', 'replicas', {
  about: 'show which replicas are in sync with their masters',
  empty: 'The controller has no such broker.',
  options: {
    controller,
    broker: text('name', 'only this broker'),
    cluster: brokerOptions.cluster,
  },
  positional: ['controller'],
  needs: requirementText,
  mqadmin: {
    name: 'getSyncStateSet',
    flags: { ...controllerFlag, 'b,brokerName': 'broker', 'c,clusterName': 'cluster', 'i,interval': '' },
  },
  async run({ cluster }, input) {
    const names =
      input.broker === undefined
        ? [...new Set((await cluster.selectedBrokers(input)).map(({ brokerName }) => brokerName))]
        : [input.broker]
    const leader = await leaderOf(cluster, input.controller)
    const code = RequestCode.CONTROLLER_GET_SYNC_STATE_DATA
    const { body } = await cluster.broker(leader, code, {}, fastJsonBytes(names))
    return table(replicaRows(body), [
      'broker',
      'id',
      'address',
      'isMaster',
      'isInSync',
      'isAlive',
      'masterEpoch',
    ])
  },
})

const configVerb = verb('controller', 'config', {
  about: 'show the settings of controllers',
  empty: 'The controllers have no settings.',
  options: { controller },
  positional: ['controller'],
  needs: requirementText,
  mqadmin: { name: 'getControllerConfig', flags: controllerFlag },
  async run({ cluster }, input) {
    const rows: Row[] = []
    for (const address of addressesOf(input.controller)) {
      const { body } = await cluster.broker(address, RequestCode.GET_CONTROLLER_CONFIG)
      for (const [name, value] of parseJavaProperties(body.toString()))
        rows.push({ controller: address, name, value })
    }
    return table(rows, ['controller', 'name', 'value'])
  },
})

const setVerb = verb('controller', 'set', {
  about: 'change a setting of running controllers',
  options: {
    controller,
    name: required('name', 'name of the setting'),
    value: required('value', 'new value'),
  },
  positional: ['controller', 'name', 'value'],
  needs: requirementText,
  mqadmin: {
    name: 'updateControllerConfig',
    flags: { ...controllerFlag, 'k,key': 'name', 'v,value': 'value' },
  },
  async run({ cluster }, { controller: addresses, name, value }) {
    const body = Buffer.from(javaPropertiesText([[name, value]]))
    for (const address of addressesOf(addresses))
      await cluster.broker(address, RequestCode.UPDATE_CONTROLLER_CONFIG, {}, body)
    return done(`${name} is ${value}`, { [name]: value })
  },
})

const electVerb = verb('controller', 'elect', {
  about: 'make a replica the master of its broker',
  options: { ...replicaOptions, id: requiredInteger(BROKER_ID, 'id of the replica') },
  positional: ['controller', 'cluster', 'name', 'id'],
  needs: requirementText,
  mqadmin: {
    name: 'electMaster',
    flags: { ...controllerFlag, 'b,brokerId': 'id', 'bn,brokerName': 'name', 'c,clusterName': 'cluster' },
  },
  async run({ cluster, clock }, { controller: addresses, cluster: clusterName, name, id }) {
    const leader = await leaderOf(cluster, addresses)
    const fields = {
      clusterName,
      brokerName: name,
      brokerId: id,
      designateElect: true,
      invokeTime: clock.nowMs(),
    }
    const { extFields } = await cluster.broker(leader, RequestCode.CONTROLLER_ELECT_MASTER, fields)
    const { masterBrokerId, masterAddress, masterEpoch, syncStateSetEpoch } = extFields
    return record({ broker: name, masterBrokerId, masterAddress, masterEpoch, syncStateSetEpoch })
  },
})

const forgetVerb = deletion('controller', 'forget', {
  about: 'remove replicas of a broker from the controller',
  options: {
    ...replicaOptions,
    cluster: text('cluster', 'cluster of the broker. Not required with --ids'),
    ids: text('ids', 'only these replicas, joined by ; (default: all)'),
    alive: flag('also remove running replicas'),
  },
  positional: ['controller', 'name'],
  needs: requirementText,
  destroys: ({ name }) => name,
  // Match the error text, because RocketMQ's controller uses the same error code for a replica that is still running.
  isMissing: ({ message }) => /Broker \S+ is not existed/.test(message),
  effect: ({ ids, name }) =>
    `This removes ${ids === undefined ? 'all replicas' : `the replicas ${ids}`} of ${name} from the controller.`,
  mqadmin: {
    name: 'cleanBrokerMetadata',
    flags: {
      ...controllerFlag,
      'b,brokerControllerIdsToClean': 'ids',
      'bn,brokerName': 'name',
      'c,clusterName': 'cluster',
      'l,cleanLivingBroker': 'alive',
    },
  },
  async run({ cluster, clock }, { controller: addresses, cluster: clusterName, name, ids, alive }) {
    const leader = await leaderOf(cluster, addresses)
    const fields = {
      clusterName,
      brokerName: name,
      brokerControllerIdsToClean: ids,
      isCleanLivingBroker: alive,
      invokeTime: clock.nowMs(),
    }
    await cluster.broker(leader, RequestCode.CLEAN_BROKER_DATA, fields)
    return done(
      `Removed ${ids === undefined ? 'all replicas' : `the replicas ${ids}`} of ${name} from the controller.`,
    )
  },
})

const epochsVerb = verb('controller', 'epochs', {
  about: 'show the epochs of masters in the log of each broker',
  empty: 'The brokers have no epochs.',
  options: brokerOptions,
  needs: 'Only brokers with a RocketMQ controller have epochs (enableControllerMode).',
  needsCodes: ['notSupported', 'refused'],
  mqadmin: {
    name: 'getBrokerEpoch',
    flags: { 'b,brokerName': 'broker', 'c,clusterName': 'cluster', 'i,interval': '' },
  },
  async run({ cluster }, input) {
    const rows: Row[] = []
    for (const { address } of await cluster.selectedBrokers(input)) {
      const { body } = await cluster.broker(address, RequestCode.GET_BROKER_EPOCH_CACHE)
      const fields = JsonFields.ofBody(body, 'epochs')
      const broker = { broker: fields.text('brokerName', ''), id: fields.integer('brokerId', 0) }
      for (const entry of fields.objects('epochList', (each) => each)) {
        const [epoch, from, to] = ['epoch', 'startOffset', 'endOffset'].map((name) =>
          entry.optionalInteger(name),
        )
        rows.push({ ...broker, epoch, from, to })
      }
    }
    return table(rows, ['broker', 'id', 'epoch', 'from', 'to'])
  },
})

export const controllerVerbs: readonly Verb[] = [
  metadataVerb,
  replicasVerb,
  configVerb,
  setVerb,
  electVerb,
  forgetVerb,
  epochsVerb,
]

function addressesOf(joined: string): string[] {
  return joined.split(';').flatMap((each) => (each.trim() === '' ? [] : [each.trim()]))
}

/** Returns the leading controller's address. The other controllers do not forward requests to it. */
async function leaderOf(cluster: Cluster, addresses: string): Promise<string> {
  const [address = ''] = addressesOf(addresses)
  const { extFields } = await cluster.broker(address, RequestCode.CONTROLLER_GET_METADATA_INFO)
  return extFields.controllerLeaderAddress || address
}

/** One row per replica, from RocketMQ's BrokerReplicasInfo. */
function replicaRows(body: Buffer): Row[] {
  const brokers = JsonFields.ofBody(body, 'replicas').table(
    'replicasInfoTable',
    (value, path) => new JsonFields(value, path),
  )
  return [...brokers].flatMap(([broker, info]) => {
    const master = info.optionalInteger('masterBrokerId')
    const masterEpoch = info.optionalInteger('masterEpoch')
    const rowsOf = (list: string, isInSync: boolean): Row[] =>
      info.objects(list, (replica) => {
        const id = replica.optionalInteger('brokerId')
        const [address, isAlive] = [replica.text('brokerAddress', ''), replica.flag('alive', false)]
        return { broker, id, address, isMaster: id === master, isInSync, isAlive, masterEpoch }
      })
    return [...rowsOf('inSyncReplicas', true), ...rowsOf('notInSyncReplicas', false)]
  })
}
