import { SplitMap } from '../../../../base/split-map.ts'
import { Filters } from './filters.ts'
import { type BaseParts, KINDS, SPACES } from './parts.ts'
import { Session, type Subscription } from './session.ts'

/** With its queue. */
export const SESSION_BYTES = 480
export const PACKET_ID_BYTES = 40

/** More subscriptions of a deleted session are freed in the background. */
const FEW_SUBSCRIPTIONS = 256

/** The deletion of a session includes its subscriptions and packet ids. */
type SessionRow =
  | [id: string]
  | [id: string, user: string, expirySeconds: number, sinceMs: number, isOnline: number]
/** The overtaken ids of all rows add up, until `retainedEnd` is -1. */
type SubscriptionRow =
  | [id: string, filter: string]
  | [id: string, filter: string, grant: number, retainedEnd: number, overtakenId?: number]
type PacketRow = [id: string, packetId: number, order?: number]

/** The sessions, and their form in the journal. */
export class SessionTable {
  readonly filters: Filters
  readonly #parts: BaseParts
  readonly #expire: (session: Session) => void
  #sessions = new SplitMap<Session>()
  #sessionBytes = 0

  constructor(parts: BaseParts, expire: (session: Session) => void) {
    this.#parts = parts
    this.#expire = expire
    this.filters = new Filters(parts.setup)
    this.#declare(KINDS.session, (session) => [sessionRow(session)], this.#applySession)
    this.#declare(KINDS.subscription, subscriptionRows, this.#applySubscription)
    this.#declare(KINDS.packetId, packetRows, this.#applyPacketId)
  }

  get count(): number {
    return this.#sessions.size
  }

  /** Without the subscriptions. */
  get memoryBytes(): number {
    return this.#sessionBytes
  }

  find(id: string): Session | undefined {
    return this.#sessions.get(id)
  }

  all(): Iterable<Session> {
    return this.#sessions.values()
  }

  /** The journal gets it with `setOnline`. */
  create(id: string, isStored: boolean): Session {
    const session = new Session(id, isStored, this.#expire)
    this.#sessions.set(id, session)
    this.#sessionBytes += SESSION_BYTES + id.length
    return session
  }

  /** Also stores the user and the expiry interval. */
  setOnline(session: Session, isOnline: boolean): void {
    session.isOnline = isOnline
    session.sinceMs = this.#parts.engine.nowMs
    this.#define(session, KINDS.session, sessionRow(session))
  }

  delete(session: Session): void {
    this.#forget(session)
    this.#define(session, KINDS.session, [session.name])
  }

  saveSubscription(subscription: Subscription): void {
    this.#define(subscription.owner, KINDS.subscription, subscriptionRow(subscription))
  }

  /** Leaves a retained message out of the subscription's walk. */
  overtake(subscription: Subscription, id: number): void {
    subscription.overtake(id)
    this.#define(subscription.owner, KINDS.subscription, subscriptionRow(subscription, id))
  }

  endWalk(subscription: Subscription): void {
    subscription.endWalk()
    this.saveSubscription(subscription)
  }

  unsubscribe(subscription: Subscription): void {
    const { name, owner } = subscription
    this.filters.remove(subscription)
    this.#define(owner, KINDS.subscription, [owner.name, name])
  }

  /** See `Session.packetIds`. @param order undefined deletes the id */
  setPacketId(session: Session, packetId: number, order: number | undefined): void {
    const { name } = session
    this.#putPacketId(session, packetId, order)
    this.#define(session, KINDS.packetId, order === undefined ? [name, packetId] : [name, packetId, order])
  }

  /** A client that waits for a change makes it urgent, with `whenStored`. */
  #define({ isStored }: Session, kind: number, row: SessionRow | SubscriptionRow | PacketRow): void {
    if (isStored) this.#parts.engine.define(kind, JSON.stringify(row), false)
  }

  #declare<Row>(kind: number, rowsOf: (session: Session) => Iterable<Row>, apply: (row: Row) => void): void {
    this.#parts.engine.addDefinitions({
      kind,
      apply: (text) => apply(JSON.parse(text)),
      clear: () => this.#clear(),
      restate: () => this.#restate(rowsOf),
    })
  }

  *#restate(rowsOf: (session: Session) => Iterable<unknown>): Generator<string | undefined> {
    for (const session of this.all()) {
      for (const row of session.isStored ? rowsOf(session) : []) {
        // a row after its deletion would create the session again
        if (this.find(session.name) !== session) break
        yield JSON.stringify(row)
      }
      yield
    }
  }

  readonly #applySession = (row: SessionRow): void => {
    const session = this.#ensure(row[0])
    if (row.length === 1) this.#forget(session)
    else {
      session.user = row[1] === session.name ? session.name : row[1]
      session.expirySeconds = row[2]
      session.sinceMs = row[3]
      session.isOnline = row[4] === 1
    }
  }

  readonly #applySubscription = (row: SubscriptionRow): void => {
    const subscription = this.filters.ensure(this.#ensure(row[0]), row[1])
    if (row.length === 2) this.filters.remove(subscription)
    else {
      subscription.grant = row[2]
      subscription.retainedEnd = row[3]
      if (row[3] < 0) subscription.endWalk()
      else if (row[4] !== undefined) subscription.overtake(row[4])
    }
  }

  readonly #applyPacketId = ([id, packetId, order]: PacketRow): void => {
    this.#putPacketId(this.#ensure(id), packetId, order)
  }

  #putPacketId(session: Session, packetId: number, order: number | undefined): void {
    const ids = session.packetIds ?? new Map<number, number>()
    const { size } = ids
    if (order === undefined) ids.delete(packetId)
    else ids.set(packetId, order)
    session.packetIds = ids.size > 0 ? ids : undefined
    this.#sessionBytes += PACKET_ID_BYTES * (ids.size - size)
  }

  /** A load can see the parts of a session before the session. */
  #ensure(id: string): Session {
    return this.find(id) ?? this.create(this.#parts.engine.find(SPACES.sessions, id)?.name ?? id, true)
  }

  #forget(session: Session): void {
    this.#parts.wheel.cancel(session)
    this.#sessions.delete(session.name)
    this.#sessionBytes -= SESSION_BYTES + session.name.length
    this.#sessionBytes -= PACKET_ID_BYTES * (session.packetIds?.size ?? 0)
    if (session.subscriptionCount > FEW_SUBSCRIPTIONS)
      void this.#parts.engine.inSlices(this.filters.removing(session))
    else for (const subscription of session.subscriptions()) this.filters.remove(subscription)
    // a restatement may be reading them
    session.packetIds?.clear()
  }

  #clear(): void {
    for (const session of this.all()) this.#parts.wheel.cancel(session)
    this.#sessions = new SplitMap()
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
