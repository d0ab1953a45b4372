import type { Cluster } from '../../../../admin/cluster/cluster.ts'
import { type InputOf, optionalBoolean, optionalInteger, required, text } from '../../../../admin/option.ts'
import { type Lines, type Output, table, type Verb, type VerbContext, verb } from '../../../../admin/verb.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import { decodeUserText } from '../../../../base/written/text.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { checkTopic } from '../../../../protocol/model/names.ts'
import {
  lastMappingItem,
  type MappedTopic,
  readMappedTopic,
} from '../../../../protocol/model/queue-mapping.ts'
import { TOPIC_QUEUES_MAX } from '../../../../protocol/model/topic-config.ts'
import { StaticTopicChange } from '../static-topics/static-change.ts'
import { copyGroups } from '../static-topics/static-groups.ts'
import type { StaticTopicLayout } from '../static-topics/static-layout.ts'

const commonOptions = {
  topic: required('topic', 'name of the topic'),
  brokers: text('names', 'brokers for the queues, joined by commas'),
  clusters: text('names', 'all brokers of these clusters, joined by commas'),
  mapFile: text('file', "apply a mapping file that RocketMQ's mqadmin has written"),
  force: optionalBoolean('with --map-file: replace mappings that contradict it'),
}

const commonFlags = {
  't,topic': 'topic',
  'b,brokers': 'brokers',
  'c,clusters': 'clusters',
  'mf,mapFile': 'mapFile',
  'fr,forceReplace': 'force',
} as const

type Input = InputOf<typeof commonOptions>

const staticVerb = verb('topic', 'static', {
  about: 'create a static topic or add queues to it; without --queues, show where its queues are',
  options: {
    ...commonOptions,
    queues: optionalInteger({ min: 1, max: TOPIC_QUEUES_MAX }, 'number of queues on all brokers together'),
  },
  positional: ['topic'],
  mqadmin: { name: 'updateStaticTopic', flags: { ...commonFlags, 'qn,totalQueueNum': 'queues' } },
  async run(context, input) {
    const { queues, topic } = input
    if (input.mapFile !== undefined) return applyMapFile(context, input, input.mapFile)
    checkTopic(topic)
    const change = await StaticTopicChange.open(context, topic)
    const { layout } = change
    if (queues === undefined) {
      checkExists(layout)
      const isMoving = layout.moving.length > 0
      return layoutTable(
        layout,
        isMoving ? 'A move is not complete: run ternmq topic remap again.' : undefined,
      )
    }
    const before = layout.newest?.totalQueues ?? 0
    if (queues < before)
      throw new MqError(
        'invalidParameter',
        `static topic ${topic} has ${before} queues, and their number cannot be reduced to ${queues}`,
      )
    layout.grow(queues, await targetsOf(context.cluster, input))
    await change.write()
    const what = before === 0 ? `Created static topic ${topic} with` : `Static topic ${topic} has`
    return layoutTable(layout, `${what} ${queues} ${queues === 1 ? 'queue' : 'queues'}.`)
  },
})

const remapVerb = verb('topic', 'remap', {
  about: 'spread the queues of a static topic over other brokers; stored messages stay where they are',
  options: commonOptions,
  positional: ['topic'],
  mqadmin: { name: 'remappingStaticTopic', flags: commonFlags },
  async run(context, input) {
    if (input.mapFile !== undefined) return applyMapFile(context, input, input.mapFile)
    const targets = await targetsOf(context.cluster, input)
    const change = await StaticTopicChange.open(context, input.topic)
    const { layout } = change
    checkExists(layout)
    const notes = await copyGroups(context.cluster, layout, targets)
    const interrupted = layout.moving.map(({ id }) => id)
    if (interrupted.length > 0) await change.write()
    layout.spread(targets)
    const { size } = new Set([...interrupted, ...layout.moving.map(({ id }) => id)])
    await change.write()
    return layoutTable(layout, [`Moved ${size} of ${layout.queues.size} queues.`, ...notes])
  },
})

/** Returns the names of the masters chosen with `--brokers` or `--clusters`. Default: all masters. */
async function targetsOf(cluster: Cluster, { brokers, clusters }: Input): Promise<string[]> {
  const split = (names: string): string[] => names.split(',').map((name) => name.trim())
  const choices =
    brokers === undefined
      ? (clusters === undefined ? [undefined] : split(clusters)).map((name) => ({ cluster: name }))
      : split(brokers).map((broker) => ({ broker }))
  const all = await cluster.brokers()
  const masters = (await Promise.all(choices.map((choice) => cluster.masters(choice)))).flat()
  const names = masters.map(({ address }) => {
    const known = all.find((broker) => broker.address === address)
    if (known) return known.brokerName
    throw new MqError('notFound', `no broker is registered at ${address}. ternmq broker list shows all`)
  })
  return [...new Set(names)]
}

async function applyMapFile(context: VerbContext, { force, topic }: Input, path: string): Promise<Output> {
  const change = await StaticTopicChange.open(context, topic, readMapFile(context, topic, path))
  change.isForced = force === 'true'
  await change.write()
  return layoutTable(change.layout, `Applied ${path}.`)
}

/** Reads RocketMQ's TopicRemappingDetailWrapper. It is not JSON: keys that are numbers have no quotes. */
function readMapFile({ readFile }: VerbContext, topic: string, path: string): Map<string, MappedTopic> {
  const content = Buffer.from(decodeUserText(readFile(path)))
  try {
    const parts = JsonFields.ofBody(content, 'file').table('brokerConfigMap', (value, where) =>
      readMappedTopic(new JsonFields(value, where)),
    )
    if (parts.size > 0 && [...parts.values()].every(({ mapping }) => mapping?.topic === topic)) return parts
  } catch (error) {
    throw new MqError('invalidParameter', `${path} is not a mapping file: ${messageOf(error)}`, {
      cause: error,
    })
  }
  throw new MqError('invalidParameter', `${path} has no mapping of topic ${topic}`)
}

function checkExists({ newest, topic }: StaticTopicLayout): void {
  if (newest) return
  throw new MqError(
    'notFound',
    `static topic ${topic} does not exist. Create it with: ternmq topic static ${topic} --queues 8`,
  )
}

function layoutTable({ queues }: StaticTopicLayout, note: Lines | undefined): Output {
  const rows = [...queues]
    .sort((a, b) => a[0] - b[0])
    .map(([queue, segments]) => {
      const { bname, logicOffset, queueId } = lastMappingItem(segments)
      const before = segments.slice(0, -1).map((older) => `${older.bname}/${older.queueId}`)
      const fromOffset = logicOffset < 0 ? undefined : logicOffset
      return { queue, broker: bname, physicalQueue: queueId, fromOffset, before: before.join(' ') }
    })
  return table(rows, undefined, note)
}

/** CLI subcommands for static topics (docs/operations/replication.md#static-topics). */
export const staticTopicVerbs: readonly Verb[] = [staticVerb, remapVerb]
