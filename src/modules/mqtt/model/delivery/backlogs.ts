import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { QueueOwner } from '../../../../broker/queues/model/queue-owner.ts'
import { DEFAULT_QUEUE_RULES, type QueueRules } from '../../../../broker/queues/model/queue-rules.ts'
import { type BaseParts, QUEUE_NAMESPACES, shapeOf } from '../state/parts.ts'
import { Session, type Subscriber } from '../state/session.ts'
import type { SessionTable } from '../state/session-table.ts'
import { qosOf } from '../types/options.ts'
import type { DropReason } from '../types/reports.ts'

/** When memory is low, QoS 0 copies are dropped for a backlog above this size, so other subscribers still get them. */
const LONG_LIST_BYTES = 1024

const SHARE_RULES: QueueRules = { ...DEFAULT_QUEUE_RULES, hasDeadLetters: true }

/** Sent QoS 2 messages never expire: the client keeps the packet id, and would drop its next use as a duplicate. */
const SESSION_RULES: QueueRules = { ...SHARE_RULES, keepsDelivered: ({ note }) => qosOf(note) === 2 }

const WARNINGS: Partial<Record<DropReason, string>> = {
  backlog: 'the backlog of a session is at its limit; dropping new messages',
  slow: 'a subscriber is too slow; dropping messages with QoS 0',
  tooLarge: 'a message exceeds the Maximum Packet Size of a subscriber; dropping it',
}

/** The queues of MQTT sessions and shared subscriptions, with their limits. Each is created for its first message. */
export class Backlogs implements QueueOwner {
  readonly #parts: BaseParts
  readonly #table: SessionTable

  constructor(parts: BaseParts, table: SessionTable) {
    this.#parts = parts
    this.#table = table
    parts.engine.addOwner(QUEUE_NAMESPACES.sessions, this)
    parts.engine.addOwner(QUEUE_NAMESPACES.shares, this)
  }

  rulesOf({ shape }: Queue): QueueRules {
    return shape.space === QUEUE_NAMESPACES.sessions ? SESSION_RULES : SHARE_RULES
  }

  deadLetter({ name, shape }: Queue): boolean {
    const owner =
      shape.space === QUEUE_NAMESPACES.sessions
        ? this.#table.find(name)
        : this.#table.filters.shares.get(name)
    if (owner) this.countDrop(owner, 'expired')
    if (owner instanceof Session) owner.outlet?.notifyCapacityFreed()
    return true
  }

  /** Finds a subscriber's queue, and caches it in `owner.queue`. */
  find(owner: Subscriber): Queue | undefined {
    if (owner.queue?.isDeleted !== false)
      owner.queue = this.#parts.engine.find(queueNamespaceOf(owner), owner.name)
    return owner.queue
  }

  /** The number of messages that wait to be sent. Call `find` first. */
  readyCount({ queue }: Subscriber): number {
    return queue && queue.listAt(0).count > 0 ? this.#parts.engine.statusOf(queue).ready : 0
  }

  /** The number of queued messages, including those in flight. */
  countOf(owner: Subscriber): number {
    const queue = this.find(owner)
    return queue ? this.#parts.engine.backlogOf(queue) : 0
  }

  /** Why the subscriber's queue cannot take a message with these delivery flags now, or undefined if it can. */
  refusal(owner: Subscriber, note: number): DropReason | undefined {
    const { engine, setup } = this.#parts
    const { backlogBytesMax, backlogCountMax, qos0BacklogMax } = setup.limits
    const list = this.find(owner)?.listAt(0)
    const isBlocked =
      (list?.chargedBytes ?? 0) > LONG_LIST_BYTES ? engine.isBlocked : engine.refusal !== undefined
    if (qosOf(note) === 0 && (isBlocked || this.readyCount(owner) >= qos0BacklogMax)) return 'slow'
    if (!list) return undefined
    // `list.count` still includes messages whose acks are not written yet, so check the exact count too.
    const isAtCount = list.count >= backlogCountMax && this.countOf(owner) >= backlogCountMax
    return isAtCount || list.bytes >= backlogBytesMax ? 'backlog' : undefined
  }

  /** Returns the subscriber's queue, creating it if needed. Call it only if `refusal` allows the message. */
  ensureQueue(owner: Subscriber): Queue {
    const session = owner instanceof Session ? owner : undefined
    owner.queue ??= this.#parts.engine.create(
      owner.name,
      shapeOf(queueNamespaceOf(owner), session?.isStored ?? true),
    )
    session?.outlet?.consume(owner.queue)
    return owner.queue
  }

  /**
   * Sends a stored message to a session, or adds it to the session's queue.
   * @returns whether it was stored again
   * @throws as `QueueEngine.publish`
   */
  sendOrEnqueue(session: Session, message: QueueMessage, note: number): boolean {
    const { engine } = this.#parts
    if (session.outlet?.canSendNow(note, 0)) {
      session.outlet.send(message, note)
      return false
    }
    const refusal = this.refusal(session, note)
    message.deductElapsedTtl(engine.nowMs)
    if (refusal) this.countDrop(session, refusal)
    return !refusal && engine.publish(message, [this.ensureQueue(session)], [note])
  }

  countDrop(owner: Subscriber, reason: DropReason): void {
    const { clock, log, totals } = this.#parts
    const warning = WARNINGS[reason]
    owner.dropped++
    totals.dropped[reason]++
    if (!warning) return
    totals.lastLimitMs = clock.nowMs()
    log.warn({ subscriber: owner.name }, warning)
  }

  delete(queue: Queue | undefined): void {
    const { engine, totals } = this.#parts
    if (!queue) return
    const { ready, unacked } = engine.statusOf(queue)
    totals.dropped.sessionEnded += ready + unacked
    engine.delete(queue)
  }
}

function queueNamespaceOf(owner: Subscriber): string {
  return owner instanceof Session ? QUEUE_NAMESPACES.sessions : QUEUE_NAMESPACES.shares
}
