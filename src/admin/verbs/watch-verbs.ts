import { ClientError } from '../../client/client-error.ts'
import { isSystemTopic } from '../../protocol/model/names.ts'
import { clientCountsText } from '../cluster/client-counts.ts'
import { type Cluster, isUnreachableError } from '../cluster/cluster.ts'
import { Failover } from '../cluster/failover.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import {
  findBlockedQueues,
  hasReachedTransaction,
  LONG_TRANSACTION_MS,
  warnOfBlockedQueues,
} from '../groups/blocked-queues.ts'
import { type QueueReader, readersOf } from '../groups/queue-reader.ts'
import { DecodedRows } from '../messages/decoded-rows.ts'
import { filterOf, filterOptions } from '../messages/message-filter.ts'
import { lineOf, messageRecord } from '../messages/message-text.ts'
import { type FoundMessage, foundAt } from '../messages/topic-scan.ts'
import { integer, optionalInteger, required, text, timeMs, timeOption } from '../option.ts'
import { destinationReports, mergedDestinations, overviewOf } from '../reports/overview.ts'
import { totalsText } from '../reports/overview-rows.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { topicEndsAt } from '../topics/topic-ends.ts'
import { vhostOption, withVariants } from '../variants.ts'
import { done, JsonOnly, pause, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { systemTopics } from './selection.ts'

const POLL_MS = 200

/** The number of queues that `tail` reads at once, which limits the messages in memory. */
const CONCURRENT_READERS = 32

const COUNT_RANGE = { min: 1, max: Number.MAX_SAFE_INTEGER }

const tailVerb = verb('', 'tail', {
  about: 'print the messages of a topic, queue or MQTT filter as they arrive, and consume none',
  options: {
    topic: required('topic', 'name of the topic; or Queue:jobs, or Mqtt:home/#'),
    vhost: vhostOption,
    ...filterOptions,
    from: timeOption('start with messages stored at this time (default: new messages only)'),
    broker: text('broker', 'only this broker'),
    queue: optionalInteger({ min: 0, max: 65_536 }, 'only this queue'),
    max: optionalInteger(COUNT_RANGE, 'stop after this many messages'),
  },
  positional: ['topic'],
  api: { changes: false, rows: 'Message', record: 'MessageCount', isEndless: true },
  async run(context, input) {
    const { cluster, clock, signal } = context
    const isWanted = filterOf(context.dialects, input)
    const from = input.from === undefined ? 'end' : { timestampMs: timeMs(input.from, clock.nowMs()) }
    const readers = await readersOf(cluster, input.topic, {
      broker: input.broker,
      queueId: input.queue,
      from,
    })
    const failover = new Failover(context)
    const watchHolds = blockedQueueWatcher(context, readers)
    const decoded = new DecodedRows(context, { isStream: true })
    let shown = 0
    context.notify(`Waiting for messages of ${input.topic}. Press Ctrl+C to stop.`)
    while (!signal.aborted) {
      let isQuiet = true
      for await (const found of newMessages(readers, failover)) {
        if (signal.aborted) break
        isQuiet = false
        if (!isWanted(found.message)) continue
        const row = await decoded.ofTopic(messageRecord(found, context), found.message)
        context.print(row, `${found.broker}/${lineOf(row)}`)
        if (++shown === input.max) return done('', { messages: shown })
      }
      await watchHolds()
      if (isQuiet) await pause(context, POLL_MS)
    }
    return done('', { messages: shown })
  },
})

const topVerb = verb('', 'top', {
  about: 'show rates of brokers and their busiest topics and queues until q or Ctrl+C',
  empty: 'No topics exist.',
  options: {
    intervalSeconds: integer(2, { min: 1, max: 3600, unit: 's' }, 'seconds between two updates'),
    times: optionalInteger(COUNT_RANGE, 'stop after this many updates'),
    topics: integer(15, { min: 1, max: 1000 }, 'number of topics, and of queues and sessions'),
  },
  async run(context, { intervalSeconds, times, topics }) {
    const shown = { count: topics, hidden: await systemTopics(context.cluster) }
    let before = await fetchTopicEndOffsets(context, shown)
    let updates = 0
    const stopListening = context.listenForQuit()
    try {
      while (updates !== times) {
        await pause(context, intervalSeconds * 1000)
        if (context.signal.aborted) break
        const survey = new ReportingCluster(context)
        const now = await fetchTopicEndOffsets({ cluster: survey, clock: context.clock }, shown)
        const rows = busiestTopicRows(before, now, topics)
        await context.spelling.loadFor(
          'topic',
          rows.map(({ topic }) => topic),
        )
        const others = await otherDestinations(survey, topics)
        const columns = ['topic', 'in/s', 'end', ...(others.rows.length > 0 ? ['backlog'] : [])]
        const all = [...rows, ...others.rows]
        context.redraw({
          ...table(
            all.sort((one, other) => Number(other['in/s'] ?? 0) - Number(one['in/s'] ?? 0)),
            columns,
            [...(await brokerLines(survey)), ...others.lines],
          ),
          jsonRows: rows,
          shown: {
            end: { heading: 'messages' },
            ...(others.rows.length > 0 && { topic: { heading: 'name' } }),
          },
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

export const watchVerbs: readonly Verb[] = [withVariants(tailVerb), topVerb]

/** Returns a function that warns once about each open Kafka transaction that blocks a reader. */
function blockedQueueWatcher(context: VerbContext, readers: readonly QueueReader[]): () => Promise<void> {
  const warnedAt = new Map<QueueReader, number>()
  let nextMs = Number.NEGATIVE_INFINITY
  return async () => {
    if (context.clock.monoMs() < nextMs) return
    nextMs = context.clock.monoMs() + LONG_TRANSACTION_MS
    // Ignore broker failures here: the next pull reports them, and waits for the broker.
    const found = await findBlockedQueues(context, readers).catch((error: unknown) => {
      if (error instanceof ClientError) return []
      throw error
    })
    const holds = found
      .filter(hasReachedTransaction)
      .filter(({ ageMs, offset, place }) => ageMs >= LONG_TRANSACTION_MS && warnedAt.get(place) !== offset)
    for (const { offset, place } of holds) warnedAt.set(place, offset)
    warnOfBlockedQueues(context, holds, 'Later messages are printed after its end.')
  }
}

/** Yields the messages that have arrived in each queue since the last call. */
async function* newMessages(
  readers: readonly QueueReader[],
  failover: Failover,
): AsyncGenerator<FoundMessage> {
  for (let at = 0; at < readers.length; at += CONCURRENT_READERS) {
    const pages = await mapConcurrently(readers.slice(at, at + CONCURRENT_READERS), async (reader) =>
      ((await failover.run(reader, () => reader.next())) ?? []).map((message) => foundAt(reader, message)),
    )
    yield* pages.flat()
  }
}

/** A snapshot of each topic's end offset, summed over its queues. */
interface TopicEndOffsets {
  readonly atMs: number
  readonly byTopic: ReadonlyMap<string, number>
}

async function fetchTopicEndOffsets(
  { cluster, clock }: Pick<VerbContext, 'cluster' | 'clock'>,
  { count, hidden }: { readonly count: number; readonly hidden: ReadonlySet<string> },
): Promise<TopicEndOffsets> {
  const byTopic = new Map<string, number>()
  for (const { address } of await cluster.readableBrokers())
    for (const [topic, end] of await topicEndsAt(cluster, address, count))
      if (!isSystemTopic(topic) && !hidden.has(topic)) byTopic.set(topic, (byTopic.get(topic) ?? 0) + end)
  return { atMs: clock.monoMs(), byTopic }
}

function busiestTopicRows(before: TopicEndOffsets, now: TopicEndOffsets, count: number): Row[] {
  const seconds = Math.max(now.atMs - before.atMs, 1) / 1000
  return [...now.byTopic]
    .map(([topic, end]) => ({
      topic,
      'in/s': Math.round((end - (before.byTopic.get(topic) ?? 0)) / seconds),
      end,
    }))
    .toSorted((one, other) => other['in/s'] - one['in/s'] || other.end - one.end)
    .slice(0, count)
    .map((row) => ({ ...row, inPerSecond: new JsonOnly(row['in/s']) }))
}

/** The busiest queues and sessions, and the totals of the overview. Empty if no broker reports them. */
async function otherDestinations(
  survey: ReportingCluster,
  max: number,
): Promise<{ rows: Row[]; lines: string[] }> {
  const parts = await destinationReports(survey, { max })
  if (parts.every(({ reports }) => reports.length === 0)) return { rows: [], lines: [] }
  const { totals } = await overviewOf(survey, { max }, parts)
  const rows = mergedDestinations(parts)
    .filter(({ broker }) => broker !== undefined)
    .toSorted(
      (one, other) =>
        (other.inPerSecond ?? 0) - (one.inPerSecond ?? 0) || (other.backlog ?? 0) - (one.backlog ?? 0),
    )
    .slice(0, max)
    .map(({ backlog, inPerSecond, kind, name, vhost = '/' }) => ({
      topic: `${kind} ${name}${vhost === '/' ? '' : ` in ${vhost}`}`,
      ...{ 'in/s': inPerSecond && Math.round(inPerSecond), backlog },
    }))
  return { rows, lines: [totalsText(totals)] }
}

async function brokerLines(cluster: Cluster): Promise<string[]> {
  const brokers = await cluster.readableBrokers()
  return Promise.all(
    brokers.map(
      async ({ address, brokerName, cluster: name }) =>
        `${brokerName} of ${name}, ${address}: ${await ratesText(cluster, address)}`,
    ),
  )
}

/** Describes a broker's rates. If the broker does not respond, returns the error text, so that `top` keeps running. */
async function ratesText(cluster: Cluster, address: string): Promise<string> {
  try {
    const info = await extendedInfo(cluster, address)
    const [inTps, outTps] = [
      info.get('allInTps') ?? info.get('putTps'),
      info.get('allOutTps') ?? info.get('getTransferredTps'),
    ].map((rates = '0') => Math.round(Number.parseFloat(rates)))
    const diskPercent = Math.round(Number(info.get('commitLogDiskRatio') ?? 0) * 100)
    const clients = clientCountsText(info)
    return `in ${inTps}/s, out ${outTps}/s, disk ${diskPercent} %${clients && `, clients: ${clients}`}`
  } catch (error) {
    if (isUnreachableError(error)) return error.message
    throw error
  }
}
