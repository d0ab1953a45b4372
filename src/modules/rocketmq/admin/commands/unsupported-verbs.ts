import { deletion } from '../../../../admin/deletion.ts'
import { required, requiredInteger } from '../../../../admin/option.ts'
import { namesOf } from '../../../../admin/output/rows.ts'
import { done, type Verb, verb } from '../../../../admin/verb.ts'
import { brokerOptions } from '../../../../admin/verbs/selection.ts'
import { MqError } from '../../../../base/errors.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'

const containerRequirementText =
  'This requires the host:port of a RocketMQ broker container (BrokerContainerStartup). TernMQ runs each broker in its own process (several with ternmq start --shards).'

const container = required('host:port', 'address of a broker container')

const addBroker = verb('container', 'add-broker', {
  about: 'start a broker in a broker container',
  options: { container, configPath: required('path', 'broker.conf on the machine of the container') },
  positional: ['container', 'configPath'],
  needs: containerRequirementText,
  mqadmin: {
    name: 'addBroker',
    flags: { 'c,brokerContainerAddr': 'container', 'b,brokerConfigPath': 'configPath' },
  },
  async run({ cluster }, { container: address, configPath }) {
    await cluster.broker(address, RequestCode.ADD_BROKER, { configPath })
    return done(`Started the broker of ${configPath} in ${address}.`)
  },
})

const removeBroker = deletion('container', 'remove-broker', {
  about: 'stop a broker in a broker container',
  options: { container, identity: required('identity', 'cluster:broker:id') },
  positional: ['container', 'identity'],
  needs: containerRequirementText,
  destroys: ({ identity }) => identity,
  isMissing: ({ responseCode }) => responseCode === ResponseCode.BROKER_NOT_EXIST,
  effect: ({ identity }) => `This stops broker ${identity}.`,
  mqadmin: {
    name: 'removeBroker',
    flags: { 'c,brokerContainerAddr': 'container', 'b,brokerIdentity': 'identity' },
  },
  async run({ cluster }, { container: address, identity }) {
    const [brokerClusterName, brokerName, brokerId] = identity.split(':')
    if (brokerId === undefined)
      throw new MqError('invalidParameter', `identity must be cluster:broker:id, got "${identity}"`)
    const fields = { brokerClusterName, brokerName, brokerId }
    await cluster.broker(address, RequestCode.REMOVE_BROKER, fields)
    return done(`Stopped broker ${identity} in ${address}.`)
  },
})

const flushOffsetVerb = verb('broker', 'flush-offset', {
  about: 'set how much of the log of its master a replica assumes to be on disk',
  options: {
    offset: requiredInteger({ min: 0, max: Number.MAX_SAFE_INTEGER }, 'offset of the log'),
    broker: brokerOptions.broker,
  },
  positional: ['offset'],
  needs: 'This is for RocketMQ replicas whose master is gone. TernMQ has no acting masters.',
  mqadmin: { name: 'resetMasterFlushOffset', flags: { 'b,brokerAddr': 'broker', 'o,offset': 'offset' } },
  async run({ cluster }, input) {
    const brokers = await cluster.selectedBrokers(input)
    for (const { address } of brokers)
      await cluster.broker(address, RequestCode.RESET_MASTER_FLUSH_OFFSET, {
        masterFlushOffset: input.offset,
      })
    return done(`${namesOf(brokers)} now assume that the log of the master is on disk up to ${input.offset}.`)
  },
})

/** Creates a CLI command for an unsupported mqadmin subcommand. It prints the reason and the alternative. */
function unsupportedVerb(
  noun: string,
  name: string,
  parts: { about: string; mqadmin: string; flags: string; why: string },
): Verb {
  const flags = Object.fromEntries(parts.flags.split(' ').map((flag) => [flag, ''] as const))
  return verb(noun, name, {
    about: parts.about,
    options: {},
    isLocal: true,
    mqadmin: { name: parts.mqadmin, flags },
    async run() {
      throw new MqError('notSupported', parts.why)
    },
  })
}

const dumpCompactionVerb = unsupportedVerb('store', 'dump-compaction', {
  about: 'print the log of a compacted topic (not supported; prints alternatives)',
  mqadmin: 'dumpCompactionLog',
  flags: 'f,file',
  why: 'Only RocketMQ has logs of compacted topics: use its mqadmin. ternmq store dump reads a commit log.',
})

const dumpRocksdbVerb = unsupportedVerb('rocksdb', 'dump', {
  about: 'read a folder with RocksDB files (not supported; prints alternatives)',
  mqadmin: 'exportMetadataInRocksDB',
  flags: 'p,path t,configType j,jsonEnable',
  why: 'ternmq cannot read RocksDB files. Run the RocketMQ mqadmin on that machine, or let the broker write JSON with ternmq rocksdb export-tables.',
})

/** CLI commands for RocketMQ features that TernMQ lacks, or that are outside of brokers. */
export const unsupportedVerbs: readonly Verb[] = [
  ...[addBroker, removeBroker, flushOffsetVerb, dumpCompactionVerb, dumpRocksdbVerb],
]
