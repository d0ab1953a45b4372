import { messageOf } from '../../../base/errors.ts'
import { ClientError, clientErrorOf } from '../../../client/client-error.ts'
import type { Place } from '../../../protocol/catalogue/partition-map.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { dlqTopicOf } from '../../../protocol/model/names.ts'
import { allowMissingTopic, type Cluster } from '../../cluster/cluster.ts'
import { Failover, isOutage, type QueuePlace } from '../../cluster/failover.ts'
import { mapTogether } from '../../cluster/many-requests.ts'
import { statusAt, statusIfSupported } from '../../cluster/refused-brokers.ts'
import { spreadPartitionsOf } from '../../cluster/topic-partitions.ts'
import { hasKey, storedOf } from '../../dialects/message-content.ts'
import type { Partitioning, QueueRange } from '../../dialects/partitioning.ts'
import { type QueueReader, readersIfThere } from '../../groups/queue-reader.ts'
import type { VerbContext } from '../../verb.ts'
import { RedrivenCopies, type RedriveTarget, targetTopicOf } from './redriven-copies.ts'
import { idOf, Pace, placesOf, resend } from './resend.ts'

/** Brokers return fewer if they are large. */
const LETTERS_PER_PULL = 256

const NO_ORIGIN = 'the dead letter does not contain the topic it came from. Use --target retry'

/** Selects dead letters. They must match all given fields. */
export interface LetterChoice {
  readonly group: string
  /**
   * Time at which the message became a dead letter: from `fromMs`, before `toMs`, in ms since 1970.
   */
  readonly fromMs: number | undefined
  readonly toMs: number | undefined
  /** One of the message's keys. */
  readonly key: string | undefined
  /** Unique id, or the offset id in the first topic or in the dead-letter topic. */
  readonly id: string | undefined
  readonly max: number
}

/** Results by number of dead letters. */
export interface RedriveCounts {
  /** Selected ones. */
  matched: number
  redriven: number
  /** Skipped, as they had already been sent. */
  skipped: number
  failed: number
}

interface RedriveResult {
  readonly counts: RedriveCounts
  /** Failed dead letters that the same command can never send. */
  readonly hopeless: number
  /** Why the last of the failed dead letters was not sent. */
  readonly reason: string | undefined
}

/** Dead letters that follow each other in a queue. */
interface Letters {
  readonly messages: readonly MessageExt[]
  readonly place: QueuePlace
}

/** A queue with dead letters, up to an offset. */
interface LetterQueue {
  readonly reader: QueueReader
  readonly end: number
}

/** How dead letters are sent again. */
interface RedriveRules {
  readonly target: RedriveTarget
  /** Dead letters per second. */
  readonly rate: number | undefined
  readonly again: boolean
  readonly partitioning: Partitioning
}

/**
 * Returns the selected dead letters, the oldest first in each queue. Messages that become dead
 * letters meanwhile are not included.
 * @param taken how many of them count towards `choice.max` so far. Skipped ones do not, so that the next
 *   run sends the next ones
 * @param countMax maximum number at a time
 */
export async function* lettersOf(
  context: VerbContext,
  choice: LetterChoice,
  failover: Failover,
  taken: () => number,
  countMax = LETTERS_PER_PULL,
): AsyncGenerator<Letters> {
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
  for await (const { messages: pulled, place } of pullsOf(context, queues, failover)) {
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

/** The queues with dead letters, and their number. */
async function queuesOf(
  cluster: Cluster,
  { group, fromMs, toMs }: LetterChoice,
): Promise<{ queues: LetterQueue[]; count: number }> {
  const { admin } = cluster.client
  const from = fromMs === undefined ? 'begin' : { timestampMs: fromMs }
  const queues = await mapTogether(
    await readersIfThere(cluster, dlqTopicOf(group), { from }),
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
  choice: LetterChoice,
  rules: RedriveRules,
): Promise<RedriveResult> {
  const failover = new Failover(context)
  const run = new Redrive(context, { ...rules, group: choice.group }, failover)
  // a low rate stays even: at most a tenth of a second's letters are sent together
  const countMax = rules.rate === undefined ? undefined : Math.ceil(rules.rate / 10)
  const taken = (): number => run.counts.redriven + run.counts.failed - run.hopeless
  for await (const letters of lettersOf(context, choice, failover, taken, countMax))
    if (!(await run.send(letters))) break
  return run
}

/** One run of the command. */
class Redrive implements RedriveResult {
  readonly counts: RedriveCounts = { matched: 0, redriven: 0, skipped: 0, failed: 0 }
  hopeless = 0
  reason: string | undefined
  readonly #context: VerbContext
  readonly #group: string
  readonly #rules: RedriveRules
  readonly #pace: Pace
  readonly #failover: Failover
  /** The dead letters of the present part that have no result yet. */
  #open = new Set<MessageExt>()
  /** The open dead letters whose copies a broker may have stored. */
  readonly #sent = new Set<MessageExt>()
  /** By address: whether a broker stores the messages of a connection in their order. */
  readonly #keepsOrder = new Map<string, boolean>()
  readonly #ranges = new Map<string, QueueRange>()

  constructor(
    context: VerbContext,
    { group, ...rules }: RedriveRules & { group: string },
    failover: Failover,
  ) {
    this.#failover = failover
    this.#context = context
    this.#group = group
    this.#rules = rules
    this.#pace = new Pace(context, rules.rate)
  }

  /** @returns false if their broker remains unavailable */
  async send({ place, messages }: Letters): Promise<boolean> {
    this.#open = new Set(messages)
    this.#sent.clear()
    try {
      await this.#failover.run(place, () => this.#sendOpen(place.address))
      return true
    } catch (error) {
      if (!isOutage(error)) throw error
      for (const message of [...this.#open]) this.#fail(message, error)
      return false
    }
  }

  async #sendOpen(address: string): Promise<void> {
    const { cluster, signal } = this.#context
    const { again, target } = this.#rules
    const copies = new RedrivenCopies(cluster, this.#group)
    await mapTogether([...this.#open], (message) =>
      this.#attempt(message, async () => {
        if (signal.aborted || again || !(await copies.has({ address, message }, target))) return
        this.#count(message, this.#sent.has(message) ? 'redriven' : 'skipped')
      }),
    )
    const queueIds = target === 'retry' ? undefined : await this.#chooseQueues(address)
    const due = [...this.#open]
    if (due.length === 0 || signal.aborted) return
    await this.#pace.step(due.length)
    // consumers of the retry topic read the message's own topic from this property
    const drop = target === 'retry' ? [] : [PropertyName.RETRY_TOPIC]
    const sendOne = (message: MessageExt): Promise<void> =>
      this.#attempt(message, async (topic) => {
        if (signal.aborted) return
        this.#sent.add(message)
        await resend(cluster, message, {
          address,
          topic,
          queueId: queueIds?.get(message) ?? -1,
          drop,
          set: target === 'retry' ? popMarkOf(message) : [],
        })
        this.#count(message, 'redriven')
      })
    await mapTogether(due, sendOne, (await this.#isInOrder(address)) ? undefined : 1)
  }

  /** The queues of the open dead letters in their first topics. They are chosen before the sends, which must stay in order. */
  async #chooseQueues(address: string): Promise<Map<MessageExt, number | undefined>> {
    const queueIds = new Map<MessageExt, number | undefined>()
    for (const message of [...this.#open])
      await this.#attempt(message, async (topic) => {
        queueIds.set(
          message,
          await this.#rules.partitioning.indexOf(storedOf(message), () => this.#rangeOf(topic, address)),
        )
      })
    return queueIds
  }

  /** A copy stays on its broker. So in a topic that is on several, only a partition of that broker can be chosen. */
  async #rangeOf(topic: string, address: string): Promise<QueueRange> {
    const key = `${address} ${topic}`
    const known = this.#ranges.get(key)
    if (known) return known
    const route = await this.#context.cluster.client.admin.route(topic).catch(allowMissingTopic)
    const [only, second] = route?.queueDatas ?? []
    const own = route?.brokerDatas.find(({ brokerAddrs }) => [...brokerAddrs.values()].includes(address))
    const places = route && (await spreadPartitionsOf(this.#context.cluster, topic))?.map.places
    const indexOf = ({ group, queueId }: Place): number | undefined =>
      group === own?.brokerName ? queueId : undefined
    const range = {
      count: only && !second ? only.writeQueueNums : 0,
      keepsKeysTogether: true,
      partitions: places && { places, indexOf },
    }
    if (route) this.#ranges.set(key, range)
    return range
  }

  /** RocketMQ stores the messages of one connection in several threads. */
  async #isInOrder(address: string): Promise<boolean> {
    const isInOrder =
      this.#keepsOrder.get(address) ?? (await statusAt(this.#context.cluster, address)) !== undefined
    this.#keepsOrder.set(address, isInOrder)
    return isInOrder
  }

  /**
   * Runs a step with the target topic of a dead letter. Counts and prints its failure.
   * @throws ClientError while the broker is unavailable
   */
  async #attempt(message: MessageExt, step: (topic: string) => Promise<void>): Promise<void> {
    const topic = targetTopicOf(message, this.#group, this.#rules.target)
    try {
      if (topic === undefined) throw new ClientError('messageIllegal', NO_ORIGIN)
      await step(topic)
    } catch (error) {
      if (isOutage(error)) throw error
      this.#fail(message, error)
    }
  }

  #fail(message: MessageExt, error: unknown): void {
    this.#count(message, 'failed')
    this.hopeless += Number(clientErrorOf(error).code === 'messageIllegal')
    this.reason = messageOf(error)
    printFailure(this.#context, message, targetTopicOf(message, this.#group, this.#rules.target), error)
  }

  #count(message: MessageExt, result: Exclude<keyof RedriveCounts, 'matched'>): void {
    this.#open.delete(message)
    this.counts.matched++
    this.counts[result]++
  }
}

/** After a restart, only this shows a broker that the group of a dead letter pops. */
function popMarkOf({ properties }: MessageExt): [string, string][] {
  const time = properties.get(PropertyName.FIRST_POP_TIME)
  return time === undefined ? [] : [[PropertyName.FIRST_POP_TIME, time]]
}

/** Warns if the broker runs RocketMQ, which does not deliver its retry topic to every kind of group. */
export async function checkRetryTarget(context: VerbContext, group: string): Promise<void> {
  const { cluster } = context
  const readers = await readersIfThere(cluster, dlqTopicOf(group), { from: { offset: 0 } })
  const addresses = [...new Set(readers.map(({ address }) => address))]
  const statuses = await mapTogether(addresses, (address) => statusIfSupported(cluster, address))
  if (statuses.includes('notSupported'))
    context.warn(
      'RocketMQ brokers do not deliver these to 5.x clients, nor to consumers that keep the order. For those, use --target origin',
    )
}

/** Warns of brokers with dead letters that have no master: a dry run reads them at a slave, but none can be sent. */
export async function checkMasters({ cluster }: VerbContext, group: string): Promise<void> {
  try {
    cluster.changeable(await cluster.readableOf(dlqTopicOf(group)))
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

/** Warns once of gaps, so that nobody deletes the topic in the belief that all its letters were handled. */
async function* pullsOf(
  context: VerbContext,
  queues: readonly LetterQueue[],
  failover: Failover,
): AsyncGenerator<Letters> {
  let hasWarned = false
  for (const { reader, end } of queues)
    while (reader.offset < end) {
      const from = reader.offset
      const pulled = (await failover.run(reader, () => reader.next(LETTERS_PER_PULL))) ?? []
      const messages = pulled.filter(({ queueOffset }) => queueOffset < end)
      if (!hasWarned && from + messages.length < Math.min(reader.offset, end)) {
        hasWarned = true
        context.warn(
          'some dead letters are left out: a policy hides them, or they are damaged or have expired',
        )
      }
      if (pulled.length === 0) break
      yield { messages, place: reader }
    }
}

/** Whether a dead letter matches all fields of a choice. */
export function isSelected(
  { dialects }: VerbContext,
  message: MessageExt,
  { fromMs = 0, toMs = Number.POSITIVE_INFINITY, key, id }: LetterChoice,
): boolean {
  const { properties, storeTimestamp } = message
  if (storeTimestamp < fromMs || storeTimestamp >= toMs) return false
  if (key !== undefined && !hasKey(dialects, message, key)) return false
  const ids = [
    properties.get(PropertyName.UNIQ_KEY),
    properties.get(PropertyName.ORIGIN_MESSAGE_ID),
    ...placesOf(message),
  ]
  return id === undefined || ids.includes(id)
}
