import { messageOf } from '../../../base/errors.ts'
import { ClientError, clientErrorOf } from '../../../client/client-error.ts'
import type { PartitionLocation } from '../../../protocol/catalogue/partition-map.ts'
import { DELETED_COUNT, RequestCode } from '../../../protocol/frame/request-code.ts'
import { reasonOf } from '../../../protocol/message/dead-letter-reason.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { dlqTopicOf } from '../../../protocol/model/names.ts'
import { allowMissingTopic, type Cluster } from '../../cluster/cluster.ts'
import { Failover, isOutage, type QueueLocation } from '../../cluster/failover.ts'
import { mapConcurrently } from '../../cluster/many-requests.ts'
import { statusAt, statusIfSupported } from '../../cluster/refused-brokers.ts'
import { spreadPartitionsOf } from '../../cluster/topic-partitions.ts'
import { hasKey, storedMessageOf } from '../../dialects/message-content.ts'
import type { Partitioning, QueueRange } from '../../dialects/partitioning.ts'
import { type QueueReader, readersIfTopicExists } from '../../groups/queue-reader.ts'
import type { VerbContext } from '../../verb.ts'
import { contains } from '../message-filter.ts'
import { originTopicOf, RedrivenCopies, type RedriveTarget, targetTopicOf } from './redriven-copies.ts'
import { idOf, offsetIdsOf, resend, StepRateLimiter } from './resend.ts'

/** Dead letters requested per pull. Brokers return fewer if the messages are large. */
const LETTERS_PER_PULL = 256

const NO_ORIGIN_TOPIC_TEXT = 'the dead letter does not contain the topic it came from. Use --target retry'

/** Selects dead letters. They must match all given fields. */
export interface DeadLetterFilter {
  readonly group: string
  /** Time at which the message became a dead letter: from `fromMs`, before `toMs`, in ms since 1970. */
  readonly fromMs: number | undefined
  readonly toMs: number | undefined
  /** One of the message's keys. */
  readonly key: string | undefined
  /** The unique id, or the offset id in the original topic or in the dead-letter topic. */
  readonly id: string | undefined
  /** A text in the body, the keys or the reason. */
  readonly grep?: string | undefined
  readonly cause?: string | undefined
  /** The topic that the message was first sent to. */
  readonly origin?: string | undefined
  readonly max: number
}

/** The numbers of dead letters by redrive outcome. */
export interface RedriveCounts {
  /** Dead letters that matched the filter. */
  matched: number
  redriven: number
  /** Dead letters that were skipped because they had already been redriven. */
  skipped: number
  failed: number
}

interface RedriveResult {
  readonly counts: RedriveCounts
  /** The number of dead letters that can never be redriven, even by repeating the command. */
  readonly hopeless: number
  /** Why the last of the failed dead letters was not sent. */
  readonly reason: string | undefined
}

/** A batch of consecutive dead letters from one queue. */
interface DeadLetterBatch {
  readonly messages: readonly MessageExt[]
  readonly place: QueueLocation
}

/** A queue of a dead-letter topic, with the offset at which reading stops. */
interface DeadLetterQueue {
  readonly reader: QueueReader
  readonly end: number
}

/** How dead letters are sent again. */
interface RedriveRules {
  readonly target: RedriveTarget
  /** The rate limit in dead letters per second. */
  readonly rate: number | undefined
  readonly again: boolean
  readonly partitioning: Partitioning
}

/**
 * Yields the selected dead letters, the oldest first in each queue. Ignores those that arrive meanwhile.
 * @param taken how many count towards `choice.max` so far. Skipped ones do not, so that the next run sends the next
 * ones
 * @param countMax the maximum batch size
 */
export async function* readDeadLetters(
  context: VerbContext,
  choice: DeadLetterFilter,
  failover: Failover,
  taken: () => number,
  countMax = LETTERS_PER_PULL,
): AsyncGenerator<DeadLetterBatch> {
  const { signal } = context
  const { max } = choice
  const { queues, count: all } = await queuesOf(context.cluster, choice)
  const isLimited = max < all && (choice.key ?? choice.id) === undefined
  const total = isLimited ? max : all
  const report = (seen: number): void => {
    if (!signal.aborted) context.progress(Math.min(isLimited ? taken() : seen, total), total, 'dead letters')
  }
  const isOver = (): boolean => signal.aborted || taken() >= max
  let seen = 0
  report(0)
  for await (const { messages: pulled, place } of pullBatches(context, queues, failover)) {
    const selected = pulled.filter((message) => isSelected(context, message, choice))
    for (let at = 0; at < selected.length && !isOver(); ) {
      const messages = selected.slice(at, at + Math.min(countMax, max - taken()))
      yield { place, messages }
      at += messages.length
      report(seen + at)
    }
    if (isOver()) break
    seen += pulled.length
    report(seen)
  }
  if (!signal.aborted) context.progress(total, total, 'dead letters')
}

/** Returns the queues that have dead letters, and the number of dead letters. */
async function queuesOf(
  cluster: Cluster,
  { group, fromMs, toMs }: DeadLetterFilter,
): Promise<{ queues: DeadLetterQueue[]; count: number }> {
  const { admin } = cluster.client
  const from = fromMs === undefined ? 'begin' : { timestampMs: fromMs }
  const queues = await mapConcurrently(
    await readersIfTopicExists(cluster, dlqTopicOf(group), { from }),
    async (reader) => ({
      reader,
      end: await (toMs === undefined
        ? admin.maxOffset(reader.queue)
        : admin.searchOffset(reader.queue, toMs)),
    }),
  )
  return { queues, count: queues.reduce((sum, { reader, end }) => sum + Math.max(end - reader.offset, 0), 0) }
}

/**
 * Sends dead letters again, in their order. Each copy has the id of its dead letter, so that repeated
 * runs send each only once. An interrupted run can be repeated.
 * @throws ClientError when the dead letters cannot be read; those that cannot be sent are counted
 */
export async function redrive(
  context: VerbContext,
  choice: DeadLetterFilter,
  rules: RedriveRules,
): Promise<RedriveResult> {
  const failover = new Failover(context)
  const run = new Redrive(context, { ...rules, group: choice.group }, failover)
  // To keep a low rate limit smooth, a batch holds at most a tenth of a second's dead letters.
  const countMax = rules.rate === undefined ? undefined : Math.ceil(rules.rate / 10)
  const taken = (): number => run.counts.redriven + run.counts.failed - run.hopeless
  for await (const letters of readDeadLetters(context, choice, failover, taken, countMax))
    if (!(await run.send(letters))) break
  return run
}

/** The state of one redrive run, which resends dead letters. */
class Redrive implements RedriveResult {
  readonly counts: RedriveCounts = { matched: 0, redriven: 0, skipped: 0, failed: 0 }
  hopeless = 0
  reason: string | undefined
  readonly #context: VerbContext
  readonly #group: string
  readonly #rules: RedriveRules
  readonly #rateLimiter: StepRateLimiter
  readonly #failover: Failover
  /** The dead letters of the current batch that have no result yet. */
  #pending = new Set<MessageExt>()
  /** The pending dead letters whose copies a broker may already have stored. */
  readonly #possiblySent = new Set<MessageExt>()
  /** By address: whether a broker stores the messages of a connection in their order. */
  readonly #keepsOrder = new Map<string, boolean>()
  readonly #targetQueueRanges = new Map<string, QueueRange>()

  constructor(
    context: VerbContext,
    { group, ...rules }: RedriveRules & { group: string },
    failover: Failover,
  ) {
    this.#failover = failover
    this.#context = context
    this.#group = group
    this.#rules = rules
    this.#rateLimiter = new StepRateLimiter(context, rules.rate)
  }

  /** Resends a batch of dead letters. Returns false if their broker remains unavailable. */
  async send({ place, messages }: DeadLetterBatch): Promise<boolean> {
    this.#pending = new Set(messages)
    this.#possiblySent.clear()
    try {
      await this.#failover.run(place, () => this.#sendPending(place.address))
      return true
    } catch (error) {
      if (!isOutage(error)) throw error
      for (const message of [...this.#pending]) this.#fail(message, error)
      return false
    }
  }

  async #sendPending(address: string): Promise<void> {
    const { cluster, signal } = this.#context
    const { again, target } = this.#rules
    const copies = new RedrivenCopies(cluster, this.#group)
    await mapConcurrently([...this.#pending], (message) =>
      this.#tryWithTargetTopic(message, async () => {
        if (signal.aborted || again || !(await copies.has({ address, message }, target))) return
        this.#recordResult(message, this.#possiblySent.has(message) ? 'redriven' : 'skipped')
      }),
    )
    const queueIds = target === 'retry' ? undefined : await this.#chooseQueues(address)
    const due = [...this.#pending]
    if (due.length === 0 || signal.aborted) return
    await this.#rateLimiter.step(due.length)
    // Keep RETRY_TOPIC only for the retry topic, whose consumers read the message's original topic from it.
    const drop = target === 'retry' ? [] : [PropertyName.RETRY_TOPIC]
    const sendOne = (message: MessageExt): Promise<void> =>
      this.#tryWithTargetTopic(message, async (topic) => {
        if (signal.aborted) return
        this.#possiblySent.add(message)
        await resend(cluster, message, {
          address,
          topic,
          queueId: queueIds?.get(message) ?? -1,
          drop,
          set: target === 'retry' ? popMarkOf(message) : [],
        })
        this.#recordResult(message, 'redriven')
      })
    await mapConcurrently(due, sendOne, (await this.#storesInOrder(address)) ? undefined : 1)
  }

  /** Picks a queue in the original topic for each pending dead letter, up front so that the sends stay in order. */
  async #chooseQueues(address: string): Promise<Map<MessageExt, number | undefined>> {
    const queueIds = new Map<MessageExt, number | undefined>()
    for (const message of [...this.#pending])
      await this.#tryWithTargetTopic(message, async (topic) => {
        queueIds.set(
          message,
          await this.#rules.partitioning.indexOf(storedMessageOf(message), () =>
            this.#rangeOf(topic, address),
          ),
        )
      })
    return queueIds
  }

  /** Returns the target queues on one broker. A copy stays on its broker, even if the topic spans several. */
  async #rangeOf(topic: string, address: string): Promise<QueueRange> {
    const key = `${address} ${topic}`
    const known = this.#targetQueueRanges.get(key)
    if (known) return known
    const route = await this.#context.cluster.client.admin.route(topic).catch(allowMissingTopic)
    const [only, second] = route?.queueDatas ?? []
    const own = route?.brokerDatas.find(({ brokerAddrs }) => [...brokerAddrs.values()].includes(address))
    const places = route && (await spreadPartitionsOf(this.#context.cluster, topic))?.map.places
    const indexOf = ({ group, queueId }: PartitionLocation): number | undefined =>
      group === own?.brokerName ? queueId : undefined
    const range = {
      count: only && !second ? only.writeQueueNums : 0,
      keepsKeysTogether: true,
      partitions: places && { places, indexOf },
    }
    if (route) this.#targetQueueRanges.set(key, range)
    return range
  }

  /** Whether a broker stores one connection's messages in order. RocketMQ does not, as it uses several threads. */
  async #storesInOrder(address: string): Promise<boolean> {
    const isInOrder =
      this.#keepsOrder.get(address) ?? (await statusAt(this.#context.cluster, address)) !== undefined
    this.#keepsOrder.set(address, isInOrder)
    return isInOrder
  }

  /**
   * Runs a step with the target topic of a dead letter. Counts and prints its failure.
   * @throws ClientError while the broker is unavailable
   */
  async #tryWithTargetTopic(message: MessageExt, step: (topic: string) => Promise<void>): Promise<void> {
    const topic = targetTopicOf(message, this.#group, this.#rules.target)
    try {
      if (topic === undefined) throw new ClientError('messageIllegal', NO_ORIGIN_TOPIC_TEXT)
      await step(topic)
    } catch (error) {
      if (isOutage(error)) throw error
      this.#fail(message, error)
    }
  }

  #fail(message: MessageExt, error: unknown): void {
    this.#recordResult(message, 'failed')
    this.hopeless += Number(clientErrorOf(error).code === 'messageIllegal')
    this.reason = messageOf(error)
    printFailure(this.#context, message, targetTopicOf(message, this.#group, this.#rules.target), error)
  }

  #recordResult(message: MessageExt, result: Exclude<keyof RedriveCounts, 'matched'>): void {
    this.#pending.delete(message)
    this.counts.matched++
    this.counts[result]++
  }
}

/** Returns the FIRST_POP_TIME property for a redriven copy. It tells a restarted broker that the group uses pop. */
function popMarkOf({ properties }: MessageExt): [string, string][] {
  const time = properties.get(PropertyName.FIRST_POP_TIME)
  return time === undefined ? [] : [[PropertyName.FIRST_POP_TIME, time]]
}

/** Warns if the broker runs RocketMQ, where some kinds of consumer group never read their retry topic. */
export async function checkRetryTarget(context: VerbContext, group: string): Promise<void> {
  const { cluster } = context
  const readers = await readersIfTopicExists(cluster, dlqTopicOf(group), { from: { offset: 0 } })
  const addresses = [...new Set(readers.map(({ address }) => address))]
  const statuses = await mapConcurrently(addresses, (address) => statusIfSupported(cluster, address))
  if (statuses.includes('notSupported'))
    context.warn(
      'RocketMQ brokers do not deliver these to 5.x clients, nor to consumers that keep the order. For those, use --target origin',
    )
}

/** Warns of brokers with dead letters that have no master: a dry run reads them at a slave, but none can be sent. */
export async function checkMasters({ cluster }: VerbContext, group: string): Promise<void> {
  try {
    cluster.changeableBrokers(await cluster.readableBrokersOf(dlqTopicOf(group)))
  } catch (error) {
    if (!(error instanceof ClientError) || error.code !== 'topicNotExist') throw error
  }
}

function printFailure(
  context: VerbContext,
  message: MessageExt,
  topic: string | undefined,
  cause: unknown,
): void {
  const id = idOf(message)
  const error = messageOf(cause)
  context.print({ id, topic, error }, `Could not send ${id} to ${topic ?? 'its first topic'}: ${error}`)
}

/** Pulls dead letters in batches. Warns once if offsets are skipped, so that nobody assumes all were handled. */
async function* pullBatches(
  context: VerbContext,
  queues: readonly DeadLetterQueue[],
  failover: Failover,
): AsyncGenerator<DeadLetterBatch> {
  let hasWarned = false
  for (const { reader, end } of queues) {
    while (reader.offset < end) {
      const from = reader.offset
      const pulled = (await failover.run(reader, () => reader.next(LETTERS_PER_PULL))) ?? []
      const messages = pulled.filter(({ queueOffset }) => queueOffset < end)
      const range = { from, end: Math.min(reader.offset, end) }
      const skipped = range.end - from - messages.length
      const countDeleted = (): Promise<number> => deletedCountIn(context.cluster, reader, range)
      if (!hasWarned && skipped > 0 && skipped > ((await failover.run(reader, countDeleted)) ?? 0)) {
        hasWarned = true
        context.warn(
          'some dead letters are left out: a policy hides them, or they are damaged or have expired',
        )
      }
      if (pulled.length === 0) break
      yield { messages, place: reader }
    }
  }
}

/** The number of dead letters in a range of a queue that were deleted one by one. 0 if the user may not ask. */
async function deletedCountIn(
  cluster: Cluster,
  { address, queue: { queueId, topic } }: QueueLocation,
  { end, from }: { readonly from: number; readonly end: number },
): Promise<number> {
  try {
    const fields = { topic, queueId, beginOffset: from, endOffset: end }
    const { extFields } = await cluster.broker(address, RequestCode.GET_TOPIC_STATS_INFO, fields)
    return Number(extFields[DELETED_COUNT] ?? 0)
  } catch (error) {
    if (error instanceof ClientError && error.code === 'noPermission') return 0
    throw error
  }
}

/** Whether a dead letter matches all fields of the filter. */
export function isSelected(
  { dialects }: VerbContext,
  message: MessageExt,
  { fromMs = 0, toMs = Number.POSITIVE_INFINITY, key, id, grep, cause, origin }: DeadLetterFilter,
): boolean {
  const { properties, storeTimestamp } = message
  if (storeTimestamp < fromMs || storeTimestamp >= toMs) return false
  if (key !== undefined && !hasKey(dialects, message, key)) return false
  const death = reasonOf(properties)
  if ((cause ?? death.cause) !== death.cause || (origin !== undefined && origin !== originTopicOf(message)))
    return false
  if (grep !== undefined && !death.reason?.includes(grep) && !contains(dialects, message, grep)) return false
  const ids = [
    properties.get(PropertyName.UNIQ_KEY),
    properties.get(PropertyName.ORIGIN_MESSAGE_ID),
    ...offsetIdsOf(message),
  ]
  return id === undefined || ids.includes(id)
}
