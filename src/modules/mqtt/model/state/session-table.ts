import { ShardedMap } from '../../../../base/sharded-map.ts'
import { type BaseParts, JOURNAL_KINDS, QUEUE_NAMESPACES } from './parts.ts'
import { Session, type Subscription } from './session.ts'
import { SubscriptionIndex } from './subscription-index.ts'

/** The estimated memory of a session, including its queue. */
export const SESSION_BYTES = 480
export const PACKET_ID_BYTES = 40

/** If a deleted session has more subscriptions than this, they are freed in the background. */
const FEW_SUBSCRIPTIONS = 256

/** A session's journal row. A row with only the id deletes the session, its subscriptions and its packet ids. */
type SessionRow =
  | [id: string]
  | [id: string, user: string, expirySeconds: number, sinceMs: number, isOnline: number]
/** A subscription's journal row. Retained ids to skip (`overtakenId`) accumulate until a row has `retainedEnd` -1. */
type SubscriptionRow =
  | [id: string, filter: string]
  | [id: string, filter: string, grant: number, retainedEnd: number, overtakenId?: number]
type PacketRow = [id: string, packetId: number, order?: number]

/** The table of MQTT sessions, which also writes and replays their journal rows. */
export class SessionTable {
  readonly filters: SubscriptionIndex
  readonly #parts: BaseParts
  readonly #expire: (session: Session) => void
  #sessions = new ShardedMap<Session>()
  #sessionBytes = 0

  constructor(parts: BaseParts, expire: (session: Session) => void) {
    this.#parts = parts
    this.#expire = expire
    this.filters = new SubscriptionIndex(parts.setup)
    this.#registerKind(JOURNAL_KINDS.session, (session) => [sessionRow(session)], this.#applySession)
    this.#registerKind(JOURNAL_KINDS.subscription, subscriptionRows, this.#applySubscription)
    this.#registerKind(JOURNAL_KINDS.packetId, packetRows, this.#applyPacketId)
  }

  get count(): number {
    return this.#sessions.size
  }

  /** The estimated memory of the sessions, without their subscriptions. */
  get memoryBytes(): number {
    return this.#sessionBytes
  }

  find(id: string): Session | undefined {
    return this.#sessions.get(id)
  }

  all(): Iterable<Session> {
    return this.#sessions.values()
  }

  /** Creates a session in memory. `setOnline` writes it to the journal. */
  create(id: string, isStored: boolean): Session {
    const session = new Session(id, isStored, this.#expire)
    this.#sessions.set(id, session)
    this.#sessionBytes += SESSION_BYTES + id.length
    return session
  }

  /** Journals whether a session is online, together with its user and expiry interval. */
  setOnline(session: Session, isOnline: boolean): void {
    session.isOnline = isOnline
    session.sinceMs = this.#parts.engine.nowMs
    this.#journalRow(session, JOURNAL_KINDS.session, sessionRow(session))
  }

  delete(session: Session): void {
    this.#removeFromMemory(session)
    this.#journalRow(session, JOURNAL_KINDS.session, [session.name])
  }

  saveSubscription(subscription: Subscription): void {
    this.#journalRow(subscription.owner, JOURNAL_KINDS.subscription, subscriptionRow(subscription))
  }

  /** Records that a subscription must skip a retained message, because it has got a newer one. */
  skipRetained(subscription: Subscription, id: number): void {
    subscription.skipRetained(id)
    this.#journalRow(subscription.owner, JOURNAL_KINDS.subscription, subscriptionRow(subscription, id))
  }

  endRetainedScan(subscription: Subscription): void {
    subscription.endRetainedScan()
    this.saveSubscription(subscription)
  }

  unsubscribe(subscription: Subscription): void {
    const { name, owner } = subscription
    this.filters.remove(subscription)
    this.#journalRow(owner, JOURNAL_KINDS.subscription, [owner.name, name])
  }

  /** Sets a QoS 2 packet id in `Session.packetIds`, and journals it. @param order undefined deletes the id */
  setPacketId(session: Session, packetId: number, order: number | undefined): void {
    const { name } = session
    this.#putPacketId(session, packetId, order)
    this.#journalRow(
      session,
      JOURNAL_KINDS.packetId,
      order === undefined ? [name, packetId] : [name, packetId, order],
    )
  }

  /** Journals a persistent session's row. The write is deferred, unless a client waits for it with `whenStored`. */
  #journalRow({ isStored }: Session, kind: number, row: SessionRow | SubscriptionRow | PacketRow): void {
    if (isStored) this.#parts.engine.define(kind, JSON.stringify(row), false)
  }

  #registerKind<Row>(
    kind: number,
    rowsOf: (session: Session) => Iterable<Row>,
    apply: (row: Row) => void,
  ): void {
    this.#parts.engine.addDefinitions({
      kind,
      apply: (text) => apply(JSON.parse(text)),
      clear: () => this.#clear(),
      checkpointItems: () => this.#checkpointRows(rowsOf),
    })
  }

  *#checkpointRows(rowsOf: (session: Session) => Iterable<unknown>): Generator<string | undefined> {
    for (const session of this.all()) {
      for (const row of session.isStored ? rowsOf(session) : []) {
        // Stop if the session was deleted meanwhile, because a later row would create it again.
        if (this.find(session.name) !== session) break
        yield JSON.stringify(row)
      }
      yield
    }
  }

  readonly #applySession = (row: SessionRow): void => {
    const session = this.#findOrCreateSession(row[0])
    if (row.length === 1) this.#removeFromMemory(session)
    else {
      session.user = row[1] === session.name ? session.name : row[1]
      session.expirySeconds = row[2]
      session.sinceMs = row[3]
      session.isOnline = row[4] === 1
    }
  }

  readonly #applySubscription = (row: SubscriptionRow): void => {
    const subscription = this.filters.findOrAdd(this.#findOrCreateSession(row[0]), row[1])
    if (row.length === 2) this.filters.remove(subscription)
    else {
      subscription.grant = row[2]
      subscription.retainedEnd = row[3]
      if (row[3] < 0) subscription.endRetainedScan()
      else if (row[4] !== undefined) subscription.skipRetained(row[4])
    }
  }

  readonly #applyPacketId = ([id, packetId, order]: PacketRow): void => {
    this.#putPacketId(this.#findOrCreateSession(id), packetId, order)
  }

  #putPacketId(session: Session, packetId: number, order: number | undefined): void {
    const ids = session.packetIds ?? new Map<number, number>()
    const { size } = ids
    if (order === undefined) ids.delete(packetId)
    else ids.set(packetId, order)
    session.packetIds = ids.size > 0 ? ids : undefined
    this.#sessionBytes += PACKET_ID_BYTES * (ids.size - size)
  }

  /** Finds or creates a session. During replay, its subscriptions and packet ids can come before its own row. */
  #findOrCreateSession(id: string): Session {
    return (
      this.find(id) ?? this.create(this.#parts.engine.find(QUEUE_NAMESPACES.sessions, id)?.name ?? id, true)
    )
  }

  #removeFromMemory(session: Session): void {
    this.#parts.wheel.cancel(session)
    this.#sessions.delete(session.name)
    this.#sessionBytes -= SESSION_BYTES + session.name.length
    this.#sessionBytes -= PACKET_ID_BYTES * (session.packetIds?.size ?? 0)
    if (session.subscriptionCount > FEW_SUBSCRIPTIONS)
      void this.#parts.engine.runInSlices(this.filters.removing(session))
    else for (const subscription of session.subscriptions()) this.filters.remove(subscription)
    // Clear the ids, because a running checkpoint may be iterating over them.
    session.packetIds?.clear()
  }

  #clear(): void {
    for (const session of this.all()) this.#parts.wheel.cancel(session)
    this.#sessions = new ShardedMap()
    this.#sessionBytes = 0
    this.filters.clear()
  }
}

function sessionRow({ expirySeconds, isOnline, name, sinceMs, user }: Session): SessionRow {
  return [name, user, expirySeconds, sinceMs, Number(isOnline)]
}

function subscriptionRow({ grant, name, owner, retainedEnd }: Subscription, id?: number): SubscriptionRow {
  return id === undefined
    ? [owner.name, name, grant, retainedEnd]
    : [owner.name, name, grant, retainedEnd, id]
}

function* subscriptionRows(session: Session): Generator<SubscriptionRow> {
  for (const subscription of session.subscriptions()) {
    yield subscriptionRow(subscription)
    for (const id of subscription.overtaken ?? []) yield subscriptionRow(subscription, id)
  }
}

function* packetRows({ name, packetIds }: Session): Generator<PacketRow> {
  for (const [packetId, order] of packetIds ?? []) yield [name, packetId, order]
}
