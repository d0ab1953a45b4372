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
import { MOVED_BACK, type ReadersAhead } from './readers-ahead.ts'

const TOLD_MAX = 100_000

interface Parts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly log: Logger
  readonly clients: ClientRegistry
  readonly offsets: ConsumerOffsets
  readonly epochs: LogEpochs
  readonly readersAhead: ReadersAhead
}

/**
 * Finds consumers that return after `ReadersAhead` has ended, or at a later master or leader. Pulls name no epoch. So each
 * reader of a queue is checked once after each loss, and a replicated table notes that. A reader is a group, or a client of
 * a broadcasting group. The checks end when the first messages after the loss expire.
 */
export class LateReaders {
  readonly #parts: Parts
  #losses: readonly LogEpoch[] = []
  /** The queue ids that each connection has passed, so that its later pulls need no key. */
  readonly #passed = new Map<number, WeakMap<GroupTopicState, Set<number>>>()
  /** By connection and queue. */
  readonly #told = new Map<string, number>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isExpecting(): boolean {
    const losses = this.#losses
    return losses.length > 0 && this.#isInLog(losses[losses.length - 1] as LogEpoch)
  }

  start(): void {
    const { epochs } = this.#parts
    this.#losses = epochs.list.filter((each) => isAfterLoss(each) && this.#isInLog(each))
    epochs.forgetChecked(this.#losses[0]?.number ?? Number.POSITIVE_INFINITY)
  }

  connectionClosed(connectionId: number): void {
    this.#passed.delete(connectionId)
  }

  /**
   * Called when a client has looked up an offset in this log. It may begin there.
   * @returns that offset
   */
  told(connectionId: number, queue: TopicQueue, offset: number): number {
    if (this.isExpecting) setNewest(this.#told, toldKeyOf(connectionId, queue), offset, TOLD_MAX)
    return offset
  }

  /** Whether this is the last offset that a client has looked up in a queue. */
  wasTold(connectionId: number, queue: TopicQueue, offset: number): boolean {
    return this.#told.get(toldKeyOf(connectionId, queue)) === offset
  }

  /** Resets the offset of a group if a pull may follow lost messages. The response can be lost, so only the next pull passes. */
  checkPull(connectionId: number, group: GroupTopicState, queue: ConsumeQueue, offset: number): void {
    if (this.#hasPassed(connectionId, group, queue) || this.#movesBack(connectionId, group, queue, offset))
      return
    if (!this.#parts.readersAhead.isExpecting) this.pass(connectionId, group, queue)
  }

  /** Like `checkPull`. A client that reads at a slave may never pull here, so its reset counts as its check. */
  mayCommit(connectionId: number, group: GroupTopicState, queue: ConsumeQueue, offset: number): boolean {
    if (this.#hasPassed(connectionId, group, queue) || !this.#movesBack(connectionId, group, queue, offset))
      return true
    this.pass(connectionId, group, queue)
    return false
  }

  /** Notes that the position of a client belongs to this log. */
  pass(connectionId: number, group: GroupTopicState, queue: ConsumeQueue): void {
    const last = this.#losses.at(-1)
    if (!last || this.#hasPassed(connectionId, group, queue)) return
    const groups = this.#passed.get(connectionId) ?? new WeakMap<GroupTopicState, Set<number>>()
    this.#passed.set(
      connectionId,
      groups.set(group, (groups.get(group) ?? new Set<number>()).add(queue.queueId)),
    )
    if (isSystemGroup(group.group)) return
    // a later pull of a broadcasting client can come before its heartbeat
    for (const client of ['', this.#broadcasterOf(connectionId, group)])
      this.#parts.epochs.noteChecked(readerKeyOf(group, queue, client), last)
  }

  #hasPassed(connectionId: number, group: GroupTopicState, { queueId }: ConsumeQueue): boolean {
    return this.#passed.get(connectionId)?.get(group)?.has(queueId) === true
  }

  #movesBack(connectionId: number, state: GroupTopicState, queue: ConsumeQueue, pullOffset: number): boolean {
    const { epochs, log, offsets, readersAhead, settings } = this.#parts
    const [{ group, topic }, { queueId }] = [state, queue]
    if (!settings.checkLateConsumers || isSystemGroup(group) || offsets.hasReset(group, topic, queueId))
      return false
    if (this.wasTold(connectionId, queue, pullOffset)) return false
    const client = this.#broadcasterOf(connectionId, state)
    const checked = epochs.checkedOf(readerKeyOf(state, queue, client))
    const committed = client === '' ? state.get(queueId) : undefined
    for (const loss of this.#losses) {
      if (loss.number <= checked || !this.#isInLog(loss) || readersAhead.covers(loss.start)) continue
      const end = this.#endAt(queue, loss, committed)
      if (pullOffset <= end) return false
      // the group has consumed new messages, or an operator has moved it
      if ((committed ?? 0) > end) continue
      const offset = committed ?? end
      log.warn({ group, topic, queueId, pullOffset, offset }, MOVED_BACK)
      offsets.reset(group, topic, queueId, offset)
      return true
    }
    return false
  }

  /** A group that has passed all remote records needs no exact end among them. */
  #endAt(queue: ConsumeQueue, { start }: LogEpoch, committed = 0): number {
    const remoteEnd = this.#parts.store.sealed.remoteEnd(queue)
    const exact = (): number => queueEndAt(queue, start)
    return committed > remoteEnd ? (unlessRemote(exact) ?? remoteEnd) : exact()
  }

  /** Empty unless the client has offsets of its own. */
  #broadcasterOf(connectionId: number, { group }: GroupTopicState): string {
    const consumers = this.#parts.clients.consumerGroup(group)
    return (consumers?.isBroadcasting && consumers.member(connectionId)?.clientId) || ''
  }

  #isInLog({ start }: LogEpoch): boolean {
    return start >= this.#parts.store.expiredEnd
  }
}

function toldKeyOf(connectionId: number, { queueId, topic }: TopicQueue): string {
  return `${connectionId} ${queueId} ${topic}`
}

function readerKeyOf({ group }: GroupTopicState, { queueId, topic }: TopicQueue, client: string): string {
  return `${topic}@${group} ${queueId} ${client}`
}
