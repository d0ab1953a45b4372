import { decodeTopicStats } from '../../protocol/body/topic-stats.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { isSystemTopic } from '../../protocol/model/names.ts'
import { matchesTag, parseTagExpression } from '../../protocol/model/tag-expression.ts'
import { type Cluster, isSilence } from '../cluster/cluster.ts'
import { type QueueReader, readersOf } from '../cluster/queue-reader.ts'
import { runtimeInfo } from '../cluster/runtime-info.ts'
import { integer, moment, optionalInteger, required, text, textOr, timeMs } from '../option.ts'
import { lineOf, messageRow } from '../output/message-text.ts'
import { done, JsonOnly, pause, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { systemTopics, topicsOf } from './topic-verbs.ts'

const POLL_MS = 200
const COUNT = { min: 1, max: Number.MAX_SAFE_INTEGER }

const tail = verb('', 'tail', {
  about: 'print messages of a topic as they arrive, without a group',
  options: {
    topic: required('topic', 'name of the topic'),
    tags: textOr('*', 'expression', 'only messages with these tags, such as A || B'),
    grep: text('text', 'only messages whose body or keys contain this'),
    from: moment('start with messages stored at this time (default: new messages only)'),
    broker: text('broker', 'only this broker'),
    queue: optionalInteger({ min: 0, max: 65_536 }, 'only this queue'),
    max: optionalInteger(COUNT, 'stop after this many messages'),
  },
  positional: ['topic'],
  async run(context, input) {
    const { cluster, clock, signal } = context
    const from = input.from === undefined ? 'end' : { timestampMs: timeMs(input.from, clock.nowMs()) }
    const readers = await readersOf(cluster, input.topic, {
      broker: input.broker,
      queueId: input.queue,
      from,
    })
    const tags = parseTagExpression(input.tags)
    let shown = 0
    context.notify(`Waiting for messages of ${input.topic}. Press Ctrl+C to stop.`)
    while (!signal.aborted) {
      let isQuiet = true
      for await (const { brokerName, message } of newMessages(readers)) {
        isQuiet = false
        const row = messageRow(message, clock, { isWhole: true })
        if (!matchesTag(tags, message.properties.get(PropertyName.TAGS)) || !contains(row, input.grep))
          continue
        context.print(row, `${brokerName}/${lineOf(row)}`)
        if (++shown === input.max) return done('', { messages: shown })
      }
      if (isQuiet) await pause(context, POLL_MS)
    }
    return done('', { messages: shown })
  },
})

const top = verb('', 'top', {
  about: 'show rates of brokers and their busiest topics until q or Ctrl+C',
  empty: 'No topics exist.',
  options: {
    intervalSeconds: integer(2, { min: 1, max: 3600, unit: 's' }, 'seconds between two updates'),
    times: optionalInteger(COUNT, 'stop after this many updates'),
    topics: integer(15, { min: 1, max: 1000 }, 'number of topics'),
  },
  async run(context, { intervalSeconds, times, topics }) {
    let before = await ends(context)
    let updates = 0
    const stopListening = context.listenForQuit()
    try {
      while (updates !== times) {
        await pause(context, intervalSeconds * 1000)
        if (context.signal.aborted) break
        const now = await ends(context)
        const rows = busiest(before, now).slice(0, topics)
        context.redraw({
          ...table(rows, ['topic', 'in/s', 'end'], await brokersText(context)),
          shown: { end: { heading: 'messages' } },
        })
        if (++updates !== times) context.notify('Press q to quit.')
        before = now
      }
    } finally {
      stopListening()
    }
    return done('', { updates })
  },
})

export const watchVerbs: readonly Verb[] = [tail, top]

/** New messages of each queue since the last call. */
async function* newMessages(
  readers: readonly QueueReader[],
): AsyncGenerator<{ brokerName: string; message: MessageExt }> {
  for (const reader of readers) {
    const { brokerName } = reader.queue
    for (const message of await reader.next()) yield { brokerName, message }
  }
}

function contains(row: Row, wanted: string | undefined): boolean {
  return wanted === undefined || String(row.body).includes(wanted) || String(row.keys).includes(wanted)
}

/** End offsets of topics at one time, as the sum over their queues. */
interface Ends {
  readonly atMs: number
  readonly byTopic: ReadonlyMap<string, number>
}

async function ends({ cluster, clock }: VerbContext): Promise<Ends> {
  const byTopic = new Map<string, number>()
  const own = await systemTopics(cluster)
  for (const { address } of await cluster.readable()) {
    for (const topic of (await topicsOf(cluster, address)).keys()) {
      if (isSystemTopic(topic) || own.has(topic)) continue
      const { body } = await cluster.broker(address, RequestCode.GET_TOPIC_STATS_INFO, { topic })
      for (const { maxOffset } of decodeTopicStats(body).offsetTable.values())
        byTopic.set(topic, (byTopic.get(topic) ?? 0) + maxOffset)
    }
  }
  return { atMs: clock.monoMs(), byTopic }
}

function busiest(before: Ends, now: Ends): Row[] {
  const seconds = Math.max(now.atMs - before.atMs, 1) / 1000
  return [...now.byTopic]
    .map(([topic, end]) => ({
      topic,
      'in/s': Math.round((end - (before.byTopic.get(topic) ?? 0)) / seconds),
      end,
    }))
    .toSorted((one, other) => other['in/s'] - one['in/s'] || other.end - one.end)
    .map((row) => ({ ...row, inPerSecond: new JsonOnly(row['in/s']) }))
}

async function brokersText({ cluster }: VerbContext): Promise<string> {
  const brokers = await cluster.readable()
  const lines = await Promise.all(
    brokers.map(
      async ({ address, brokerName, cluster: name }) =>
        `${brokerName} of ${name}, ${address}: ${await ratesText(cluster, address)}`,
    ),
  )
  return lines.join('\n')
}

/** Also for a broker that is too busy to respond, so that the display continues. */
async function ratesText(cluster: Cluster, address: string): Promise<string> {
  try {
    const info = await runtimeInfo(cluster, address)
    const [inTps, outTps] = ['putTps', 'getTransferredTps'].map((name) =>
      Math.round(Number(info.get(name)?.split(' ')[0] ?? 0)),
    )
    const diskPercent = Math.round(Number(info.get('commitLogDiskRatio') ?? 0) * 100)
    return `in ${inTps}/s, out ${outTps}/s, disk ${diskPercent} %`
  } catch (error) {
    if (isSilence(error)) return error.message
    throw error
  }
}
