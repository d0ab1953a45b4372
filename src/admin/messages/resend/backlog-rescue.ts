import { pushAll } from '../../../base/lists.ts'
import { ClientError } from '../../../client/client-error.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../protocol/frame/response-code.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PullSysFlag } from '../../../protocol/message/sys-flag.ts'
import { type MessageQueue, messageQueueKey } from '../../../protocol/model/message-queue.ts'
import { groupOfTopic, isSystemTopic } from '../../../protocol/model/names.ts'
import type { BrokerAddress, Cluster } from '../../cluster/cluster.ts'
import { Failover, type QueueLocation } from '../../cluster/failover.ts'
import { mapConcurrently } from '../../cluster/many-requests.ts'
import { statusAt } from '../../cluster/refused-brokers.ts'
import { spreadPartitionsOf } from '../../cluster/topic-partitions.ts'
import { storedMessageOf } from '../../dialects/message-content.ts'
import type { Partitioning, QueueRange } from '../../dialects/partitioning.ts'
import { findBlockedQueues, warnOfBlockedQueues } from '../../groups/blocked-queues.ts'
import { clientCount, consumeStatsOf } from '../../groups/group-progress.ts'
import { QueueReader } from '../../groups/queue-reader.ts'
import { countText } from '../../output/rows.ts'
import type { Row, VerbContext } from '../../verb.ts'
import { filterGroupMessages } from './own-messages.ts'
import { findCopy, resend, StepRateLimiter } from './resend.ts'

/** How many messages are moved between two commits of the consumer group's offset. */
const BATCH_COUNT = 32

/** The options of a backlog rescue, which moves a group's unread messages to a topic with more queues. */
export interface RescueOptions {
  readonly group: string
  readonly topic: string
  /** The target topic, which has more queues. It is created on every broker with unread messages. */
  readonly into: string
  /** The target topic's queue count per broker. */
  readonly queueCount: number
  readonly partitioning: Partitioning
  /** The rate limit in messages per second. Undefined: no limit. */
  readonly rate: number | undefined
  /** Whether to continue although clients of the group are connected. */
  readonly isForced: boolean
}

/** Position of a message. */
interface MessagePosition {
  readonly queue: MessageQueue
  readonly queueOffset: number
}

/** The result of moving a consumer group's backlog to another topic. */
interface RescueResult {
  /** The output rows, one per queue whose backlog was moved. */
  readonly rows: Row[]
  /** How many messages an earlier run had moved, and the group has already consumed in the target topic. */
  readonly consumed: number
  /** Whether unread messages are left behind an open Kafka transaction. */
  readonly isHeld: boolean
}

/** A group's unread messages in one queue, up to the queue's end when the rescue started. */
interface Backlog extends QueueLocation {
  readonly from: number
  readonly end: number
  /** Whether the backlog ends at an open Kafka transaction. */
  readonly isHeld: boolean
}

/**
 * Finds a group's unread messages in a topic's queues on these brokers. Skips, with a warning, those behind an open
 * Kafka transaction.
 * @throws ClientError invalidParameter if the group has unread retained records
 */
export async function backlogsOf(
  { cluster, warn }: VerbContext,
  { group, topic }: Pick<RescueOptions, 'group' | 'topic'>,
  brokers: readonly BrokerAddress[],
): Promise<Backlog[]> {
  const { admin } = cluster.client
  const addresses = new Map(brokers.map(({ brokerName, address }) => [brokerName, address]))
  const backlogs = await mapConcurrently(await cluster.physicalQueues(topic), async (queue) => {
    const address = addresses.get(queue.brokerName)
    if (address === undefined) return []
    const min = await admin.minOffset(queue)
    const committed = (await admin.committedOffset(group, queue)) ?? min
    if (committed < min) await refuseUnreadRetained(cluster, group, { queue, address }, min)
    const from = Math.max(committed, min)
    return [{ queue, address, from, end: await admin.maxOffset(queue), isHeld: false }]
  })
  const unread = backlogs.flat().filter(({ end, from }) => end > from)
  const holds = (await findBlockedQueues({ cluster, warn }, unread)).filter(
    ({ offset, place }) => offset < place.end,
  )
  for (const { offset, place } of holds) {
    place.end = Math.max(offset, place.from)
    place.isHeld = true
  }
  warnOfBlockedQueues(
    { warn },
    holds,
    'The messages from there on are not moved. Run the rescue again after its end.',
  )
  return backlogs.flat()
}

/** Refuses to move a backlog if a Kafka group has unread records before offset `min`, which the move would skip. */
async function refuseUnreadRetained(
  cluster: Cluster,
  group: string,
  { address, queue }: QueueLocation,
  min: number,
): Promise<void> {
  const { brokerName, queueId, topic } = queue
  const stats = await consumeStatsOf(cluster, address, { consumerGroup: group, topic })
  const next = [...(stats?.offsetTable ?? [])].find(([each]) => each.queueId === queueId)?.[1].consumerOffset
  // Check only TernMQ brokers: on RocketMQ, an offset before the queue's start just means that messages expired.
  if (next === undefined || next >= min || (await statusAt(cluster, address)) === undefined) return
  throw new ClientError(
    'invalidParameter',
    `Group ${group} has not read the retained records of ${topic} in queue ${queueId} of ${brokerName}, and a rescue cannot move them. ` +
      `Let its Kafka consumers read up to offset ${min} first.`,
  )
}

/**
 * Moves the unread messages of a group to a topic with more queues, so that more clients can share
 * them, and commits the group's offset after them. After an interruption it can be run again: it
 * continues at the committed offset, and recognises copies that were already sent.
 * @throws ClientError invalidParameter while clients of the group are connected, as they would
 *   consume the same messages
 */
export async function rescue(context: VerbContext, order: RescueOptions): Promise<RescueResult> {
  const { cluster } = context
  const clients = await clientCount(cluster, order.group, {})
  if (clients > 0 && !order.isForced)
    throw new ClientError(
      'invalidParameter',
      `${countText(clients, 'client')} of ${order.group} ${clients === 1 ? 'is' : 'are'} connected. Stop ${clients === 1 ? 'it' : 'them'} first, or add --force`,
    )
  const backlogs = await backlogsOf(context, order, await cluster.mastersOf(order.topic))
  const total = backlogs.reduce((sum, { from, end }) => sum + Math.max(end - from, 0), 0)
  const pace = new StepRateLimiter(context, order.rate)
  const failover = new Failover(context)
  const rows: Row[] = []
  const skipped: MessagePosition[] = []
  // To keep a low rate limit smooth, a batch holds at most a tenth of a second's messages.
  const count = Math.min(Math.ceil((order.rate ?? Number.POSITIVE_INFINITY) / 10), BATCH_COUNT)
  let done = 0
  context.progress(0, total, `messages of ${order.topic}`)
  const targets = new Map(backlogs.filter(({ from, end }) => end > from).map((each) => [each.address, each]))
  const queueCounts = new Map<string, number | undefined>()
  for (const backlog of targets.values())
    queueCounts.set(
      backlog.queue.brokerName,
      await failover.run(backlog, () => prepareTarget(context, order, backlog)),
    )
  // Keep each key in one queue only if Kafka producers have sent all its messages to the same broker.
  const keepsKeysTogether =
    new Set(backlogs.map(({ queue }) => queue.brokerName)).size === 1 ||
    (await spreadPartitionsOf(cluster, order.topic))?.isPinned === true
  const movers = backlogs.map((backlog) => {
    const range = { count: queueCounts.get(backlog.queue.brokerName) || order.queueCount, keepsKeysTogether }
    return new BacklogMover(context, { ...order, range }, backlog, failover)
  })
  for (const mover of movers) {
    for await (const handled of mover.moveAll(pace, count)) {
      done += handled
      context.progress(done, total, `messages of ${order.topic}`)
    }
    rows.push(mover.row)
    pushAll(skipped, mover.skipped)
  }
  if (failover.hasRetried) await mapConcurrently(movers, (mover) => mover.commitAgain())
  return {
    rows,
    consumed: await countConsumed(context, order.group, skipped),
    isHeld: backlogs.some(({ isHeld }) => isHeld),
  }
}

/**
 * Creates the target topic on the broker of a backlog, and gives the group offsets in it. Without
 * offsets its lag would not be shown, and a consumer that starts at the end would skip the messages.
 * @returns the number of its queues that can be written and read
 */
async function prepareTarget(
  { cluster }: VerbContext,
  { group, into, queueCount }: RescueOptions,
  { address, queue: { brokerName } }: Backlog,
): Promise<number> {
  const known = await cluster.topicConfig(address, into)
  if (!known) await cluster.client.admin.createTopic({ topic: into, queueCount, brokerName })
  const queueIds = Array.from({ length: known?.readQueueNums ?? queueCount }, (_, queueId) => queueId)
  await mapConcurrently(queueIds, async (queueId) => {
    const fields = { consumerGroup: group, topic: into, queueId, lo: false }
    try {
      await cluster.broker(address, RequestCode.QUERY_CONSUMER_OFFSET, {
        ...fields,
        setZeroIfNotFound: false,
      })
    } catch (error) {
      if (!(error instanceof ClientError) || error.responseCode !== ResponseCode.QUERY_NOT_FOUND) throw error
      await cluster.broker(address, RequestCode.UPDATE_CONSUMER_OFFSET, { ...fields, commitOffset: 0 })
    }
  })
  return known ? Math.min(known.writeQueueNums, known.readQueueNums) : queueCount
}

/** Counts how many of these messages the group has consumed. */
async function countConsumed(
  { cluster }: VerbContext,
  group: string,
  places: readonly MessagePosition[],
): Promise<number> {
  const committed = new Map<string, number>()
  let consumed = 0
  for (const { queue, queueOffset } of places) {
    const key = messageQueueKey(queue)
    const offset = committed.get(key) ?? (await cluster.client.admin.committedOffset(group, queue)) ?? 0
    committed.set(key, offset)
    if (queueOffset < offset) consumed++
  }
  return consumed
}

/** Whether ACL policies can hide single messages of this topic from a user, as in retry and system topics. */
function mayHideMessages(topic: string): boolean {
  return groupOfTopic(topic) !== undefined || isSystemTopic(topic)
}

/**
 * Reads up to the next message that may be hidden from this user, since committing past it would lose it.
 * @throws ClientError refused if that message is the first
 */
async function nextToMove(reader: QueueReader, countMax: number): Promise<MessageExt[]> {
  const { offset, queue } = reader
  const messages = await reader.next(countMax)
  if (!mayHideMessages(queue.topic) || reader.offset === offset) return messages
  const beforeGap = messages.filter(({ queueOffset }, at) => queueOffset === offset + at)
  reader.offset = offset + beforeGap.length
  if (beforeGap.length > 0) return beforeGap
  throw new ClientError(
    'refused',
    `The message at offset ${offset} in queue ${queue.queueId} of ${queue.topic} cannot be read. ` +
      'If a policy denies its original topic, run the rescue as another user. If it is damaged, skip it with ternmq offset reset.',
  )
}

const EMPTY_PULL_CODES: readonly (number | undefined)[] = [
  ResponseCode.PULL_OFFSET_MOVED,
  ResponseCode.PULL_NOT_FOUND,
  ResponseCode.PULL_RETRY_IMMEDIATELY,
]

/** The rescue options, plus the target topic's queues on one broker. */
type MoverOptions = RescueOptions & { readonly range: QueueRange }

/** Moves the unread messages of one queue. */
class BacklogMover {
  /** Positions of messages that an earlier run has moved. */
  readonly skipped: MessagePosition[] = []
  readonly #context: VerbContext
  readonly #options: MoverOptions
  readonly #backlog: Backlog
  readonly #reader: QueueReader
  readonly #failover: Failover
  /** Offsets of the current batch whose copy was sent. `#handledOffsets` has those that are finished. */
  readonly #sentOffsets = new Set<number>()
  readonly #handledOffsets = new Set<number>()
  #committedOffset: number | undefined
  /**
   * Whether an earlier run may have moved the next messages: the group was reset since then, or the
   * commit after them failed.
   */
  #mayBeCopied = true
  #movedCount = 0
  #isAtEnd = false

  constructor(context: VerbContext, order: MoverOptions, backlog: Backlog, failover: Failover) {
    this.#failover = failover
    this.#context = context
    this.#options = order
    this.#backlog = backlog
    const { queue, address, from } = backlog
    this.#reader = new QueueReader(context.cluster, address, { queue, offset: from })
  }

  get row(): Row {
    const { queue, from } = this.#backlog
    const { brokerName, queueId } = queue
    return {
      broker: brokerName,
      queue: queueId,
      from,
      to: Math.max(Math.min(this.#reader.offset, this.#backlog.end), from),
      moved: this.#movedCount,
      skipped: this.skipped.length,
    }
  }

  /** Moves the messages in batches until done or interrupted. Yields the size of each batch. */
  async *moveAll(pace: StepRateLimiter, countMax: number): AsyncGenerator<number> {
    const { signal } = this.#context
    const { from, end } = this.#backlog
    if (end > from && !signal.aborted)
      await this.#failover.run(this.#reader, () => this.#pullToAllowCommits())
    while (!this.#isAtEnd && this.#reader.offset < end) {
      await pace.step(Math.min(countMax, end - this.#reader.offset))
      if (signal.aborted) return
      const before = this.#reader.offset
      this.#sentOffsets.clear()
      this.#handledOffsets.clear()
      const handled = await this.#failover.run(this.#reader, () =>
        this.#moveNext(countMax).catch((error: unknown) => {
          this.#reader.offset = before
          throw error
        }),
      )
      if (handled !== undefined) yield handled
    }
  }

  /** Repeats the last offset commit, which may have been lost in a broker crash or failover. */
  async commitAgain(): Promise<void> {
    const { admin } = this.#context.cluster.client
    const offset = this.#committedOffset
    if (offset === undefined) return
    await this.#failover.run(this.#reader, async () => {
      const known = await admin.committedOffset(this.#options.group, this.#backlog.queue)
      if ((known ?? 0) < offset) await this.#commit(offset)
    })
  }

  /** Sends a pull for the group. After an offset reset, a broker ignores all commits until the group's next pull. */
  async #pullToAllowCommits(): Promise<void> {
    const { queue, from } = this.#backlog
    // Check read access first: pulling as the group would requeue a retry hidden from this user, and duplicate it.
    if (mayHideMessages(queue.topic))
      await nextToMove(
        new QueueReader(this.#context.cluster, this.#reader.address, { queue, offset: from }),
        1,
      )
    try {
      await this.#context.cluster.broker(this.#reader.address, RequestCode.PULL_MESSAGE, {
        consumerGroup: this.#options.group,
        topic: queue.topic,
        queueId: queue.queueId,
        queueOffset: from,
        maxMsgNums: 1,
        sysFlag: PullSysFlag.SUBSCRIPTION,
        commitOffset: 0,
        suspendTimeoutMillis: 0,
        subscription: '*',
        subVersion: 0,
        expressionType: 'TAG',
        lo: false,
      })
    } catch (error) {
      const code = error instanceof ClientError ? error.responseCode : undefined
      if (!EMPTY_PULL_CODES.includes(code)) throw error
    }
  }

  /** @returns number of messages of the queue that were handled */
  async #moveNext(countMax: number): Promise<number> {
    const before = this.#reader.offset
    const messages = (await nextToMove(this.#reader, countMax)).filter(
      ({ queueOffset }) => queueOffset < this.#backlog.end,
    )
    const last = messages.at(-1)
    if (!last) {
      this.#isAtEnd = true
      return this.#backlog.end - before
    }
    const own = await filterGroupMessages(this.#context.cluster, this.#options.group, this.#reader, messages)
    await this.#moveConcurrently(own)
    await this.#commit(last.queueOffset + 1)
    if (this.#committedOffset === undefined) await this.#checkCommitted(last.queueOffset + 1)
    this.#committedOffset = last.queueOffset + 1
    // A run that was killed may already have moved any message of the first batch.
    const isNearStart = last.queueOffset + 1 < this.#backlog.from + BATCH_COUNT
    if (own.length > 0) this.#mayBeCopied = isNearStart || this.#handledOffsets.size > this.#sentOffsets.size
    return last.queueOffset + 1 - before
  }

  /** Moves messages concurrently, except that keyed messages go into each queue one by one to keep their order. */
  async #moveConcurrently(messages: readonly MessageExt[]): Promise<void> {
    const { partitioning, range } = this.#options
    const lanes = new Map<number | MessageExt, { queueId: number; waiting: MessageExt[] }>()
    for (const message of messages) {
      const chosen = await partitioning.indexOf(storedMessageOf(message), () => range)
      const lane = lanes.get(chosen ?? message) ?? {
        queueId: chosen ?? message.queueOffset % range.count,
        waiting: [],
      }
      lane.waiting.push(message)
      lanes.set(chosen ?? message, lane)
    }
    await mapConcurrently([...lanes.values()], async ({ queueId, waiting }) => {
      for (const message of waiting) await this.#move(message, queueId)
    })
  }

  async #move(message: MessageExt, queueId: number): Promise<void> {
    const { cluster } = this.#context
    const { into } = this.#options
    const offset = message.queueOffset
    if (this.#handledOffsets.has(offset)) return
    const where = { address: this.#reader.address, topic: into }
    const wasSent = this.#sentOffsets.has(offset)
    const copy = this.#mayBeCopied || wasSent ? await findCopy(cluster, message, where) : undefined
    if (copy && !wasSent) {
      this.#handledOffsets.add(offset)
      const { queueId, queueOffset } = copy
      const { brokerName } = this.#backlog.queue
      this.skipped.push({ queue: { topic: into, brokerName, queueId }, queueOffset })
      return
    }
    this.#sentOffsets.add(offset)
    if (!copy) await resend(cluster, message, { ...where, queueId, drop: [] })
    this.#handledOffsets.add(offset)
    this.#movedCount++
  }

  /** @throws ClientError when the broker has ignored the commit, as the group would consume everything twice */
  async #checkCommitted(offset: number): Promise<void> {
    const { group, topic } = this.#options
    const committed = await this.#context.cluster.client.admin.committedOffset(group, this.#backlog.queue)
    if (committed === offset || ((committed ?? 0) > offset && (await this.#isEmpty(offset, committed ?? 0))))
      return
    throw new ClientError(
      'refused',
      `the offset of ${group} in queue ${this.#backlog.queue.queueId} of ${topic} is ${committed ?? 'unknown'} instead of ${offset}: ` +
        'another program changes it. Stop that program, and run this command again. Messages that were moved are skipped',
    )
  }

  /** Whether an offset range has no messages, only Kafka transaction markers or aborted records. */
  async #isEmpty(offset: number, end: number): Promise<boolean> {
    const { address, queue } = this.#reader
    const [next] = await new QueueReader(this.#context.cluster, address, { queue, offset }).next(1)
    return next === undefined || next.queueOffset >= end
  }

  async #commit(offset: number): Promise<void> {
    const { queue, address } = this.#reader
    await this.#context.cluster.broker(address, RequestCode.UPDATE_CONSUMER_OFFSET, {
      consumerGroup: this.#options.group,
      topic: queue.topic,
      queueId: queue.queueId,
      commitOffset: offset,
      lo: false,
    })
  }
}
