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
 * How long all pulls are checked for offsets of lost messages; seeking forward is impossible meanwhile. Consumers
 * reload routes every 30 s, and may have been suspended. `LateReaders` takes over afterwards.
 */
const CHECK_PERIOD_MS = 300_000

export const MOVED_BACK_TEXT =
  'a consumer has read messages that this broker does not have; it continues with those that are here'

/** The client's position, as given in a pull request. */
interface OffsetsOfPull {
  readonly connectionId: number
  readonly queueOffset: number
  /** Offset up to which the client has processed the queue. Negative or 0: unknown. */
  readonly commitOffset: number
}

/**
 * Finds consumers that have read messages which this log has lost: with a failed master, in a power cut, or by
 * restoring a backup. New messages reuse those offsets and would be missed, so such consumers are moved back to where
 * the log ended at this broker's start.
 *
 * The slaves are asked first, because a consumer may have read the new messages there.
 */
export class ReadersAhead {
  readonly #clock: Clock
  readonly #log: Logger
  readonly #offsets: ConsumerOffsets
  readonly #readAtSlaves: (queue: GroupQueue) => Promise<readonly ReadRange[]> | undefined
  readonly #wasLookedUp: (connectionId: number, queue: TopicQueue, offset: number) => boolean
  /** End of the log at the takeover. A consumer that had read beyond it has read lost messages. */
  #logEnd = Number.POSITIVE_INFINITY
  #checkUntilMs = 0
  #cause: 'loss' | 'restore' = 'loss'
  /** Each group's committed offsets at the takeover, by queue id. */
  readonly #offsetsAtTakeover = new Map<GroupTopicState, readonly number[]>()
  /** The end offset that each queue had at the takeover. */
  readonly #queueEndsAtTakeover = new Map<ConsumeQueue, number>()
  /** Offsets that each connection has reached since the start, by group and queue. */
  readonly #reachedOffsets = new Map<string, number>()
  /** Offsets about which slaves were asked, by connection, group and queue. */
  readonly #slaveQueries = new Map<string, { readonly offset: number; isAnswered: boolean }>()

  constructor(parts: {
    readonly clock: Clock
    readonly log: Logger
    readonly offsets: ConsumerOffsets
    /** This and `lateReaders` are set only after the constructor has run, so they are read lazily. */
    readonly replication:
      | { readAtSlaves?(queue: GroupQueue): Promise<readonly ReadRange[]> | undefined }
      | undefined
    readonly lateReaders: { wasLookedUp(connectionId: number, queue: TopicQueue, offset: number): boolean }
  }) {
    this.#clock = parts.clock
    this.#log = parts.log
    this.#offsets = parts.offsets
    this.#readAtSlaves = (queue) => parts.replication?.readAtSlaves?.(queue)
    this.#wasLookedUp = (connectionId, queue, offset) =>
      parts.lateReaders.wasLookedUp(connectionId, queue, offset)
  }

  /** Whether pulls are still checked after a log loss. Only a timeout ends this, as consumers may read from a slave. */
  get isChecking(): boolean {
    if (this.#checkUntilMs === 0) return false
    if (this.#clock.monoMs() <= this.#checkUntilMs) return true
    this.#stop()
    return false
  }

  /** Begins the period of checks after a log loss. Must be called before the log gets new messages. */
  beginChecks(logEnd: number, cause: 'loss' | 'restore'): void {
    this.#cause = cause
    this.#logEnd = logEnd
    this.#checkUntilMs = this.#clock.monoMs() + CHECK_PERIOD_MS
    for (const group of this.#offsets.all()) this.#offsetsAtTakeover.set(group, [...group.offsets])
  }

  /** Whether the running period of checks is for the loss at this log offset. */
  covers(logEnd: number): boolean {
    return logEnd === this.#logEnd && this.isChecking
  }

  /** Records how far a connection has read. Called for each pull result, also an empty one. */
  served(group: GroupTopicState, queue: ConsumeQueue, { connectionId }: OffsetsOfPull, next: number): void {
    if (next > this.#endAtTakeover(queue))
      this.#recordReached(`${connectionId} ${keyOf(group.group, queue)}`, next)
  }

  /** Records the committed offset that a client has looked up, so that it may continue there. */
  recordLookup(group: string, queue: TopicQueue, offset: number): void {
    if (this.isChecking) this.#recordReached(keyOf(group, queue), offset)
  }

  /** Whether a commit is valid, because the client can have read the messages before the offset from this log. */
  mayCommit(connectionId: number, group: string, queue: ConsumeQueue, offset: number): boolean {
    return (
      offset <= this.#reachedBy(connectionId, group, queue) ||
      this.#startsAtLookedUpOffset(connectionId, group, queue, offset)
    )
  }

  /**
   * Resets the group's offset if the client pulls from an offset that it cannot have reached in this log.
   * @returns true if the decision must wait for the slaves' answers
   */
  check(group: GroupTopicState, { queue, start }: QueueView, pull: OffsetsOfPull): boolean {
    const { queueId } = queue
    const end = this.#endAtTakeover(queue)
    const pullOffset = pull.queueOffset
    if (pullOffset <= this.#reachedBy(pull.connectionId, group.group, queue)) return false
    if (
      this.#startsAtLookedUpOffset(pull.connectionId, group.group, queue, pullOffset) ||
      isSystemGroup(group.group)
    )
      return false
    if (this.#awaitsSlaves(group.group, queue, pull)) return true
    const before = this.#offsetAtTakeover(group.group, queue)
    // After a loss, the group's first commit may be lost too, so fall back to the queue's start. After a restore, the
    // client is more likely a broadcasting consumer, which must not get the whole queue again.
    const unknown = this.#cause === 'loss' ? start : end
    const processed = group.get(queueId) ?? (pull.commitOffset > 0 ? pull.commitOffset : unknown)
    const offset = Math.min(before < 0 ? processed : before, end)
    this.#log.warn({ group: group.group, topic: group.topic, queueId, pullOffset, offset }, MOVED_BACK_TEXT)
    this.#offsets.reset(group.group, group.topic, queueId, offset)
    return false
  }

  /** Whether a group that is new in a queue begins at an offset that its client has looked up in this log. */
  #startsAtLookedUpOffset(connectionId: number, group: string, queue: TopicQueue, offset: number): boolean {
    return this.#offsetAtTakeover(group, queue) < 0 && this.#wasLookedUp(connectionId, queue, offset)
  }

  /** Returns the group's committed offset at the takeover; -1 if it had none. */
  #offsetAtTakeover(group: string, { queueId, topic }: TopicQueue): number {
    const state = this.#offsets.find(group, topic)
    return (state && this.#offsetsAtTakeover.get(state)?.[queueId]) ?? -1
  }

  /** Asks the slaves, once per offset, whether the client has read that far there. True until they have answered. */
  #awaitsSlaves(group: string, queue: ConsumeQueue, { connectionId, queueOffset }: OffsetsOfPull): boolean {
    const key = `${connectionId} ${keyOf(group, queue)}`
    const known = this.#slaveQueries.get(key)
    if (known && known.offset >= queueOffset) return !known.isAnswered
    const { queueId, topic } = queue
    const answer = this.#readAtSlaves({ group, queueId, topic })
    if (!answer) return false
    const asked = { offset: queueOffset, isAnswered: false }
    this.#slaveQueries.set(key, asked)
    void answer.then((ranges) => {
      asked.isAnswered = true
      if (this.isChecking)
        this.#recordReached(key, extendedByRanges(this.#reachedBy(connectionId, group, queue), ranges))
    })
    return true
  }

  #reachedBy(connectionId: number, group: string, queue: ConsumeQueue): number {
    const key = keyOf(group, queue)
    const reached = Math.max(
      this.#reachedOffsets.get(`${connectionId} ${key}`) ?? 0,
      this.#reachedOffsets.get(key) ?? 0,
    )
    return Math.max(this.#endAtTakeover(queue), reached)
  }

  #recordReached(key: string, offset: number): void {
    this.#reachedOffsets.set(key, Math.max(this.#reachedOffsets.get(key) ?? 0, offset))
  }

  #endAtTakeover(queue: ConsumeQueue): number {
    const known = this.#queueEndsAtTakeover.get(queue)
    if (known !== undefined) return known
    const end = queueEndAt(queue, this.#logEnd)
    this.#queueEndsAtTakeover.set(queue, end)
    return end
  }

  #stop(): void {
    this.#checkUntilMs = 0
    const tables = [
      this.#offsetsAtTakeover,
      this.#queueEndsAtTakeover,
      this.#reachedOffsets,
      this.#slaveQueries,
    ]
    for (const table of tables) table.clear()
  }
}

/** Extends a client's read position by the adjoining ranges that were read at slaves. */
function extendedByRanges(reached: number, ranges: readonly ReadRange[]): number {
  const next = highestOf(
    ranges.filter(({ from }) => from <= reached).map(({ to }) => to),
    reached,
  )
  return next === reached ? reached : extendedByRanges(next, ranges)
}

function keyOf(group: string, { queueId, topic }: TopicQueue): string {
  return `${topic}@${group} ${queueId}`
}
