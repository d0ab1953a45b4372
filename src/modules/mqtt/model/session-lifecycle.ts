import { nameOfLoginKey } from '../../../auth/identity.ts'
import { MqError } from '../../../base/errors.ts'
import { forEachInSteps, type Steps } from '../../../base/steps.ts'
import { RECENT_TROUBLE_MS } from '../../../protocol/model/destinations.ts'
import { type ClientParts, ConnectedClient } from './connected-client.ts'
import { QUEUE_NAMESPACES } from './state/parts.ts'
import type { Session } from './state/session.ts'
import { SESSION_BYTES } from './state/session-table.ts'
import { type ConnectRequest, type EndCause, NO_EXPIRY_SECONDS, type SessionLink } from './types/client.ts'
import { topicOfName, withoutSharePrefix } from './types/names.ts'
import type { Wills } from './wills.ts'

/** A resumed session's will may exceed the memory limit by this factor, so its client can still drain its backlog. */
const RETURNING_CLIENT_MEMORY_FACTOR = 1.125

/** Creates, resumes and ends MQTT sessions at the serving broker. */
export class SessionLifecycle {
  readonly clients = new Map<string, ConnectedClient>()
  readonly #parts: ClientParts
  readonly #wills: Wills

  constructor(parts: Omit<ClientParts, 'ended'>, wills: Wills) {
    this.#parts = { ...parts, ended: (session, cause) => this.#onConnectionEnded(session, cause) }
    this.#wills = wills
  }

  connect(request: ConnectRequest, link: SessionLink): ConnectedClient {
    const { backlogs, subscriptions, table, totals, wheel } = this.#parts
    const { clientId, expirySeconds } = request
    this.#checkConnectRequest(request)
    const takeovers = this.#takeoversOf(this.clients.get(clientId))
    const resumed = this.#replaceConnection(request)
    const session = resumed ?? table.create(clientId, expirySeconds > 0)
    const queue = backlogs.find(session)
    if (!resumed) {
      // Delete any leftover queue. Only journal damage leaves a queue without its session.
      backlogs.delete(queue)
      session.queue = undefined
    }
    const client = new ConnectedClient(this.#parts, session, link, request)
    client.isResumed = resumed !== undefined
    client.takeovers = takeovers
    session.user = request.user === session.name ? session.name : request.user
    session.expirySeconds = expirySeconds
    session.outlet = client
    wheel.cancel(session)
    table.setOnline(session, true)
    this.clients.set(session.name, client)
    this.#wills.add(request)
    subscriptions.connected(session, request.permit)
    totals.connects++
    return client
  }

  /** Deletes a session with its subscriptions and backlog. The session must be offline. */
  delete(session: Session): void {
    const { backlogs, subscriptions, table } = this.#parts
    subscriptions.sessionEnding(session)
    backlogs.delete(backlogs.find(session))
    table.delete(session)
  }

  expire(session: Session): void {
    this.#parts.totals.expiredSessions++
    this.delete(session)
  }

  /** Takes over the sessions of an earlier leader. Clients can connect meanwhile. */
  *adopting(): Steps {
    const { backlogs, engine, table } = this.#parts
    yield* forEachInSteps(engine.queuesOf(QUEUE_NAMESPACES.shares), (queue) => {
      if (!table.filters.shares.has(queue.name)) backlogs.delete(queue)
    })
    yield* forEachInSteps(table.all(), (session) => {
      if (!session.outlet) this.#goOffline(session)
    })
  }

  /** Disconnects, in steps, the clients that subscribe to a filter whose first level names one of these log topics. */
  *disconnecting(topics: ReadonlySet<string>): Steps {
    for (const client of [...this.clients.values()]) {
      yield* forEachInSteps(client.session.subscriptions(), ({ name }) => {
        const isAffected = topics.has(topicOfName(withoutSharePrefix(name)))
        if (isAffected && this.clients.get(client.clientId) === client) client.close('partlyRead')
      })
      yield
    }
  }

  #checkConnectRequest(request: ConnectRequest): void {
    const { engine, pipeline, table } = this.#parts
    const { clientId, expirySeconds, permit, will } = request
    const session = table.find(clientId)
    const refusal = will && pipeline.refusal(will.message.key, request)
    engine.checkServing(expirySeconds > 0 || will !== undefined)
    if (refusal && refusal !== 'denied')
      throw new MqError('messageIllegal', `the will of ${clientId} has an invalid topic name`)
    this.#checkMemory(request, session !== undefined)
    if (!session) this.#checkSessionLimit(expirySeconds > 0)
    else if (!permit.mayResume(nameOfLoginKey(session.user)))
      throw new MqError('noPermission', `the session ${clientId} belongs to another user`)
  }

  /** Checks the memory for a session and its will. A clean session without a will counts as part of its connection. */
  #checkMemory({ clientId, expirySeconds, user, will }: ConnectRequest, isKnown: boolean): void {
    const isStoring = !isKnown && expirySeconds > 0
    if (!will && !isStoring) return
    const bytes = SESSION_BYTES + clientId.length + (will?.message.wholeBytes ?? 0)
    const requester = { user: nameOfLoginKey(user), isTransient: !isStoring }
    if (!this.#parts.hasMemory('sessions', bytes, requester, isKnown ? RETURNING_CLIENT_MEMORY_FACTOR : 1))
      throw new MqError(
        'outOfMemory',
        'the broker has no memory for more sessions (settings memoryBytesMax, mqttStateBytesMax)',
      )
  }

  #checkSessionLimit(isStored: boolean): void {
    const { engine, setup, table } = this.#parts
    if (isStored && engine.refusal) throw new MqError('notWritable', engine.refusal)
    if (table.count >= setup.limits.sessionsMax)
      throw new MqError(
        'notWritable',
        `the broker has reached its limit of ${setup.limits.sessionsMax} sessions`,
      )
  }

  #takeoversOf(replaced: ConnectedClient | undefined): ConnectedClient['takeovers'] {
    if (!replaced) return undefined
    const [lastMs, before] = [this.#parts.engine.nowMs, replaced.takeovers]
    const count = before && lastMs - before.lastMs < RECENT_TROUBLE_MS ? before.count + 1 : 1
    return { count, lastMs, address: replaced.link.facts().address }
  }

  /** Closes any older connection with this client id. @returns the existing session, if it is resumed */
  #replaceConnection({ clientId, isCleanStart }: ConnectRequest): Session | undefined {
    const { table, totals } = this.#parts
    if (this.clients.has(clientId)) totals.takeovers++
    this.clients.get(clientId)?.close('takenOver')
    const session = table.find(clientId)
    const continues = session !== undefined && !isCleanStart && this.#msUntilExpiry(session) > 0
    this.#wills.onReconnect(clientId, !continues)
    if (continues) return session
    if (session) this.delete(session)
    return undefined
  }

  #onConnectionEnded(session: Session, cause: EndCause): void {
    const { engine, subscriptions } = this.#parts
    this.clients.delete(session.name)
    if (!engine.isServing) return
    subscriptions.disconnected(session)
    this.#goOffline(session)
    if (cause === 'normal') this.#wills.discard(session.name)
    else if (cause === 'lost') this.#wills.onConnectionLost(session.name, session.expirySeconds)
    else this.#wills.suspend(session.name)
  }

  #goOffline(session: Session): void {
    const { table, wheel } = this.#parts
    if (session.expirySeconds === 0) this.delete(session)
    else {
      if (session.isOnline) table.setOnline(session, false)
      if (session.expirySeconds !== NO_EXPIRY_SECONDS) wheel.set(session, this.#msUntilExpiry(session))
    }
  }

  /** The time until a session expires. For a client of an earlier leader, the interval starts now. */
  #msUntilExpiry({ expirySeconds, isOnline, sinceMs }: Session): number {
    return 1000 * expirySeconds - (isOnline ? 0 : Math.max(this.#parts.engine.nowMs - sinceMs, 0))
  }
}
