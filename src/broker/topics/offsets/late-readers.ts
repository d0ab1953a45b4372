import type { Logger } from '../../../base/host.ts'
import { setNewest } from '../../../base/newest.ts'
import { unlessRemote } from '../../../base/not-loaded.ts'
import { isSystemGroup } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'
import { isAfterLoss, type LogEpoch, type LogEpochs, queueEndAt } from './log-epochs.ts'
import { MOVED_BACK_TEXT, type ReadersAhead } from './readers-ahead.ts'

const LOOKUPS_MAX = 100_000

interface LateReadersParts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly log: Logger
  readonly clients: ClientRegistry
  readonly offsets: ConsumerOffsets
  readonly epochs: LogEpochs
  readonly readersAhead: ReadersAhead
}

/**
 * Moves back consumers that have read lost messages but return only after the `ReadersAhead` period, or at a later
 * master or leader. Pulls carry no epoch, so each reader (a group, or a client of a broadcasting group) is checked once
 * per queue and log loss, and a replicated table records that. The checks end when the first messages after the loss
 * expire.
 */
export class LateReaders {
  readonly #parts: LateReadersParts
  #losses: readonly LogEpoch[] = []
  /** By connection: the queues in which the client was checked for reading lost messages, so later pulls skip that. */
  readonly #checkedQueues = new Map<number, WeakMap<GroupTopicState, Set<number>>>()
  /** The last offset that a client has looked up, by connection and queue. */
  readonly #lookedUpOffsets = new Map<string, number>()

  constructor(parts: LateReadersParts) {
    this.#parts = parts
  }

  get isChecking(): boolean {
    const losses = this.#losses
    return losses.length > 0 && this.#isInLog(losses[losses.length - 1] as LogEpoch)
  }

  start(): void {
    const { epochs } = this.#parts
    this.#losses = epochs.list.filter((each) => isAfterLoss(each) && this.#isInLog(each))
    epochs.forgetChecked(this.#losses[0]?.number ?? Number.POSITIVE_INFINITY)
  }

  connectionClosed(connectionId: number): void {
    this.#checkedQueues.delete(connectionId)
  }

  /**
   * Records an offset that a client has looked up in this log, and at which it may therefore begin.
   * @returns the same offset
   */
  recordLookup(connectionId: number, queue: TopicQueue, offset: number): number {
    if (this.isChecking)
      setNewest(this.#lookedUpOffsets, lookupKeyOf(connectionId, queue), offset, LOOKUPS_MAX)
    return offset
  }

  /** Whether this is the last offset that a client has looked up in a queue. */
  wasLookedUp(connectionId: number, queue: TopicQueue, offset: number): boolean {
    return this.#lookedUpOffsets.get(lookupKeyOf(connectionId, queue)) === offset
  }

  /**
   * Resets the group's offset if the client may have read lost messages. The response can be lost, so only the next
   * pull passes the check.
   */
  checkPull(connectionId: number, group: GroupTopicState, queue: ConsumeQueue, offset: number): void {
    if (this.#isChecked(connectionId, group, queue) || this.#resetIfAhead(connectionId, group, queue, offset))
      return
    if (!this.#parts.readersAhead.isChecking) this.markChecked(connectionId, group, queue)
  }

  /** Whether a commit is valid after a log loss. An offset reset ends the check: the client may only pull at slaves. */
  mayCommit(connectionId: number, group: GroupTopicState, queue: ConsumeQueue, offset: number): boolean {
    if (
      this.#isChecked(connectionId, group, queue) ||
      !this.#resetIfAhead(connectionId, group, queue, offset)
    )
      return true
    this.markChecked(connectionId, group, queue)
    return false
  }

  /** Records that a client's position in a queue is valid for this log, and needs no further check. */
  markChecked(connectionId: number, group: GroupTopicState, queue: ConsumeQueue): void {
    const last = this.#losses.at(-1)
    if (!last || this.#isChecked(connectionId, group, queue)) return
    const groups = this.#checkedQueues.get(connectionId) ?? new WeakMap<GroupTopicState, Set<number>>()
    this.#checkedQueues.set(
      connectionId,
      groups.set(group, (groups.get(group) ?? new Set<number>()).add(queue.queueId)),
    )
    if (isSystemGroup(group.group)) return
    // Record the group as well, because a broadcasting client's later pull can arrive before its heartbeat.
    for (const client of ['', this.#broadcastClientIdOf(connectionId, group)])
      this.#parts.epochs.markChecked(readerKeyOf(group, queue, client), last)
  }

  #isChecked(connectionId: number, group: GroupTopicState, { queueId }: ConsumeQueue): boolean {
    return this.#checkedQueues.get(connectionId)?.get(group)?.has(queueId) === true
  }

  #resetIfAhead(
    connectionId: number,
    state: GroupTopicState,
    queue: ConsumeQueue,
    pullOffset: number,
  ): boolean {
    const { epochs, log, offsets, readersAhead, settings } = this.#parts
    const [{ group, topic }, { queueId }] = [state, queue]
    if (!settings.checkLateConsumers || isSystemGroup(group) || offsets.hasReset(group, topic, queueId))
      return false
    if (this.wasLookedUp(connectionId, queue, pullOffset)) return false
    const client = this.#broadcastClientIdOf(connectionId, state)
    const checked = epochs.lastCheckedEpoch(readerKeyOf(state, queue, client))
    const committed = client === '' ? state.get(queueId) : undefined
    for (const loss of this.#losses) {
      if (loss.number <= checked || !this.#isInLog(loss) || readersAhead.covers(loss.start)) continue
      const end = this.#endAt(queue, loss, committed)
      if (pullOffset <= end) return false
      // The group has consumed messages stored after this loss, or an operator has moved its offset.
      if ((committed ?? 0) > end) continue
      const offset = committed ?? end
      log.warn({ group, topic, queueId, pullOffset, offset }, MOVED_BACK_TEXT)
      offsets.reset(group, topic, queueId, offset)
      return true
    }
    return false
  }

  /** Returns a queue's end offset at an epoch's start. Approximate if the group is past all records in the bucket. */
  #endAt(queue: ConsumeQueue, { start }: LogEpoch, committed = 0): number {
    const remoteEnd = this.#parts.store.sealed.remoteEnd(queue)
    const exact = (): number => queueEndAt(queue, start)
    return committed > remoteEnd ? (unlessRemote(exact) ?? remoteEnd) : exact()
  }

  /** Returns the client id if the group is broadcasting, so that each client has its own offsets; otherwise ''. */
  #broadcastClientIdOf(connectionId: number, { group }: GroupTopicState): string {
    const consumers = this.#parts.clients.consumerGroup(group)
    return (consumers?.isBroadcasting && consumers.member(connectionId)?.clientId) || ''
  }

  #isInLog({ start }: LogEpoch): boolean {
    return start >= this.#parts.store.expiredEnd
  }
}

function lookupKeyOf(connectionId: number, { queueId, topic }: TopicQueue): string {
  return `${connectionId} ${queueId} ${topic}`
}

function readerKeyOf({ group }: GroupTopicState, { queueId, topic }: TopicQueue, client: string): string {
  return `${topic}@${group} ${queueId} ${client}`
}
