import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { QueueOwner } from '../../../../broker/queues/model/queue-owner.ts'
import { PLAIN_RULES, type QueueRules } from '../../../../broker/queues/model/queue-rules.ts'
import { type BaseParts, SPACES, shapeOf } from '../state/parts.ts'
import { Session, type Subscriber } from '../state/session.ts'
import type { SessionTable } from '../state/session-table.ts'
import { qosOf } from '../types/options.ts'
import type { DropReason } from '../types/reports.ts'

/** A message for a longer list can be refused for a lack of memory, which would also keep it from the other subscribers. */
const LONG_LIST_BYTES = 1024

const SHARE_RULES: QueueRules = { ...PLAIN_RULES, hasDeadLetters: true }

/** A client keeps the packet id of a message with QoS 2, and would take a later message for its duplicate. */
const SESSION_RULES: QueueRules = { ...SHARE_RULES, keepsDelivered: ({ note }) => qosOf(note) === 2 }

const WARNINGS: Partial<Record<DropReason, string>> = {
  backlog: 'the backlog of a session is at its limit; dropping new messages',
  slow: 'a subscriber is too slow; dropping messages with QoS 0',
  tooLarge: 'a message exceeds the Maximum Packet Size of a subscriber; dropping it',
}

/** The queues of sessions and shared subscriptions, and their limits. A queue is created for its first message. */
export class Backlogs implements QueueOwner {
  readonly #parts: BaseParts
  readonly #table: SessionTable

  constructor(parts: BaseParts, table: SessionTable) {
    this.#parts = parts
    this.#table = table
    parts.engine.addOwner(SPACES.sessions, this)
    parts.engine.addOwner(SPACES.shares, this)
  }

  rulesOf({ shape }: Queue): QueueRules {
    return shape.space === SPACES.sessions ? SESSION_RULES : SHARE_RULES
  }

  deadLetter({ name, shape }: Queue): boolean {
    const owner =
      shape.space === SPACES.sessions ? this.#table.find(name) : this.#table.filters.shares.get(name)
    if (owner) this.drop(owner, 'expired')
    if (owner instanceof Session) owner.outlet?.freed()
    return true
  }

  /** Fills the cache of the owner. */
  find(owner: Subscriber): Queue | undefined {
    if (owner.queue?.isDeleted !== false) owner.queue = this.#parts.engine.find(spaceOf(owner), owner.name)
    return owner.queue
  }

  /** Messages that wait to be sent. Requires an earlier `find`. */
  readyCount({ queue }: Subscriber): number {
    return queue && queue.listAt(0).count > 0 ? this.#parts.engine.statusOf(queue).ready : 0
  }

  /** Also counts the messages in flight. */
  countOf(owner: Subscriber): number {
    const queue = this.find(owner)
    const status = queue && this.#parts.engine.statusOf(queue)
    return status ? status.ready + status.unacked : 0
  }

  /** Why the queue takes no message with this note now. */
  refusal(owner: Subscriber, note: number): DropReason | undefined {
    const { engine, setup } = this.#parts
    const { backlogBytesMax, backlogCountMax, qos0BacklogMax } = setup.limits
    const list = this.find(owner)?.listAt(0)
    const isBlocked =
      (list?.chargedBytes ?? 0) > LONG_LIST_BYTES ? engine.isBlocked : engine.refusal !== undefined
    if (qosOf(note) === 0 && (isBlocked || this.readyCount(owner) >= qos0BacklogMax)) return 'slow'
    if (!list) return undefined
    // the list still has the messages whose acks are not written
    const isAtCount = list.count >= backlogCountMax && this.countOf(owner) >= backlogCountMax
    return isAtCount || list.bytes >= backlogBytesMax ? 'backlog' : undefined
  }

  /** Returns the queue for a message that `refusal` allows. */
  open(owner: Subscriber): Queue {
    const session = owner instanceof Session ? owner : undefined
    owner.queue ??= this.#parts.engine.create(owner.name, shapeOf(spaceOf(owner), session?.isStored ?? true))
    session?.outlet?.consume(owner.queue)
    return owner.queue
  }

  /**
   * Gives a session a message that was read from the store.
   * @returns whether it was stored again
   * @throws as `QueueEngine.publish`
   */
  assign(session: Session, message: QueueMessage, note: number): boolean {
    const { engine } = this.#parts
    if (session.outlet?.takesNow(note, 0)) {
      session.outlet.send(message, note)
      return false
    }
    const refusal = this.refusal(session, note)
    message.age(engine.nowMs)
    if (refusal) this.drop(session, refusal)
    return !refusal && engine.publish(message, [this.open(session)], [note])
  }

  drop(owner: Subscriber, reason: DropReason): void {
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

function spaceOf(owner: Subscriber): string {
  return owner instanceof Session ? SPACES.sessions : SPACES.shares
}
