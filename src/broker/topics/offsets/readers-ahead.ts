import type { Clock, Logger } from '../../../base/host.ts'
import { highestOf } from '../../../base/lists.ts'
import { isSystemGroup } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { QueueView } from '../view/queue-view.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'
import { queueEndAt } from './log-epochs.ts'
import type { GroupQueue, ReadRange } from './slave-reads.ts'

/**
 * How long consumers are expected after a start. They ask for new routes every 30 s, and may have
 * been suspended. Each connection is checked in this time, so nobody can seek forward. Then `LateReaders` continues.
 */
const EXPECTED_MS = 300_000

export const MOVED_BACK =
  'a consumer has read messages that this broker does not have; it continues with those that are here'

/** What a pull says about the position of its client. */
interface OffsetsOfPull {
  readonly connectionId: number
  readonly queueOffset: number
  /** Offset up to which the client has processed the queue. Negative or 0: unknown. */
  readonly commitOffset: number
}

/**
 * Finds consumers that have read messages which this log does not have: those of a master that was
 * lost, those that a power cut has removed, or those after a restored backup. The log has new messages
 * with these offsets, which the consumers would miss. So they continue where the log ended when this
 * broker started.
 *
 * A consumer can also have read the new messages at a slave. So the slaves are asked first.
 */
export class ReadersAhead {
  readonly #clock: Clock
  readonly #log: Logger
  readonly #offsets: ConsumerOffsets
  readonly #readAtSlaves: (queue: GroupQueue) => Promise<readonly ReadRange[]> | undefined
  readonly #wasTold: (connectionId: number, queue: TopicQueue, offset: number) => boolean
  /** End of the log at the start. Later messages cannot have been read before. */
  #logEnd = Number.POSITIVE_INFINITY
  #untilMs = 0
  #cause: 'loss' | 'restore' = 'loss'
  /** Offsets at the start, by queue id. */
  readonly #before = new Map<GroupTopicState, readonly number[]>()
  /** Ends of the queues at the start. */
  readonly #ends = new Map<ConsumeQueue, number>()
  /** Offsets that each connection has reached since the start, by group and queue. */
  readonly #reached = new Map<string, number>()
  /** Offsets about which slaves were asked, by connection, group and queue. */
  readonly #asked = new Map<string, { readonly offset: number; isAnswered: boolean }>()

  constructor(parts: {
    readonly clock: Clock
    readonly log: Logger
    readonly offsets: ConsumerOffsets
    /** These two are set after this constructor. See `Replication` and `LateReaders`. */
    readonly replication:
      | { readAtSlaves?(queue: GroupQueue): Promise<readonly ReadRange[]> | undefined }
      | undefined
    readonly lateReaders: { wasTold(connectionId: number, queue: TopicQueue, offset: number): boolean }
  }) {
    this.#clock = parts.clock
    this.#log = parts.log
    this.#offsets = parts.offsets
    this.#readAtSlaves = (queue) => parts.replication?.readAtSlaves?.(queue)
    this.#wasTold = (connectionId, queue, offset) => parts.lateReaders.wasTold(connectionId, queue, offset)
  }

  /** Whether consumers that are ahead are expected. Ends by time, as all may read from a slave. */
  get isExpecting(): boolean {
    if (this.#untilMs === 0) return false
    if (this.#clock.monoMs() <= this.#untilMs) return true
    this.#stop()
    return false
  }

  /** Called before the log gets new messages. */
  expect(logEnd: number, cause: 'loss' | 'restore'): void {
    this.#cause = cause
    this.#logEnd = logEnd
    this.#untilMs = this.#clock.monoMs() + EXPECTED_MS
    for (const group of this.#offsets.all()) this.#before.set(group, [...group.offsets])
  }

  /** Whether consumers of the loss at this log offset are expected now. */
  covers(logEnd: number): boolean {
    return logEnd === this.#logEnd && this.isExpecting
  }

  /** Called for each result of a pull, also without messages. */
  served(group: GroupTopicState, queue: ConsumeQueue, { connectionId }: OffsetsOfPull, next: number): void {
    if (next > this.#endOf(queue)) this.#note(`${connectionId} ${keyOf(group.group, queue)}`, next)
  }

  /** Called when a client gets the committed offset of a group, to continue there. */
  told(group: string, queue: TopicQueue, offset: number): void {
    if (this.isExpecting) this.#note(keyOf(group, queue), offset)
  }

  /** Whether a client that commits an offset can have read the messages before it here. */
  mayCommit(connectionId: number, group: string, queue: ConsumeQueue, offset: number): boolean {
    return (
      offset <= this.#reachedBy(connectionId, group, queue) ||
      this.#begins(connectionId, group, queue, offset)
    )
  }

  /**
   * Resets the offset of a group if a client is ahead: it pulls what this broker never reached.
   * @returns whether that is not known yet
   */
  check(group: GroupTopicState, { queue, start }: QueueView, pull: OffsetsOfPull): boolean {
    const { queueId } = queue
    const end = this.#endOf(queue)
    const pullOffset = pull.queueOffset
    if (pullOffset <= this.#reachedBy(pull.connectionId, group.group, queue)) return false
    if (this.#begins(pull.connectionId, group.group, queue, pullOffset) || isSystemGroup(group.group))
      return false
    if (this.#isAsking(group.group, queue, pull)) return true
    const before = this.#offsetBefore(group.group, queue)
    // the first offset of a group can have been lost with the master. Then its client may know it
    // after a restore, it is rather a broadcasting consumer, which must not get the whole queue again
    const unknown = this.#cause === 'loss' ? start : end
    const processed = group.get(queueId) ?? (pull.commitOffset > 0 ? pull.commitOffset : unknown)
    const offset = Math.min(before < 0 ? processed : before, end)
    this.#log.warn({ group: group.group, topic: group.topic, queueId, pullOffset, offset }, MOVED_BACK)
    this.#offsets.reset(group.group, group.topic, queueId, offset)
    return false
  }

  /** A group that is new in a queue may begin at an offset that its client has looked up in this log. */
  #begins(connectionId: number, group: string, queue: TopicQueue, offset: number): boolean {
    return this.#offsetBefore(group, queue) < 0 && this.#wasTold(connectionId, queue, offset)
  }

  /** -1 if the group had none at the start. */
  #offsetBefore(group: string, { queueId, topic }: TopicQueue): number {
    const state = this.#offsets.find(group, topic)
    return (state && this.#before.get(state)?.[queueId]) ?? -1
  }

  /** Asks the slaves whether a client has read there what it pulls next, once per offset. */
  #isAsking(group: string, queue: ConsumeQueue, { connectionId, queueOffset }: OffsetsOfPull): boolean {
    const key = `${connectionId} ${keyOf(group, queue)}`
    const known = this.#asked.get(key)
    if (known && known.offset >= queueOffset) return !known.isAnswered
    const { queueId, topic } = queue
    const answer = this.#readAtSlaves({ group, queueId, topic })
    if (!answer) return false
    const asked = { offset: queueOffset, isAnswered: false }
    this.#asked.set(key, asked)
    void answer.then((ranges) => {
      asked.isAnswered = true
      if (this.isExpecting) this.#note(key, joined(this.#reachedBy(connectionId, group, queue), ranges))
    })
    return true
  }

  #reachedBy(connectionId: number, group: string, queue: ConsumeQueue): number {
    const key = keyOf(group, queue)
    const reached = Math.max(this.#reached.get(`${connectionId} ${key}`) ?? 0, this.#reached.get(key) ?? 0)
    return Math.max(this.#endOf(queue), reached)
  }

  #note(key: string, offset: number): void {
    this.#reached.set(key, Math.max(this.#reached.get(key) ?? 0, offset))
  }

  #endOf(queue: ConsumeQueue): number {
    const known = this.#ends.get(queue)
    if (known !== undefined) return known
    const end = queueEndAt(queue, this.#logEnd)
    this.#ends.set(queue, end)
    return end
  }

  #stop(): void {
    this.#untilMs = 0
    const tables = [this.#before, this.#ends, this.#reached, this.#asked]
    for (const table of tables) table.clear()
  }
}

/** How far a client has read that continued at slaves. */
function joined(reached: number, ranges: readonly ReadRange[]): number {
  const next = highestOf(
    ranges.filter(({ from }) => from <= reached).map(({ to }) => to),
    reached,
  )
  return next === reached ? reached : joined(next, ranges)
}

function keyOf(group: string, { queueId, topic }: TopicQueue): string {
  return `${topic}@${group} ${queueId}`
}
