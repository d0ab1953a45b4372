import { MultiMap } from '../../../../base/multi-map.ts'
import { runToEnd } from '../../../../base/steps.ts'
import type { ConnectionBudget } from '../../../../transport/connection-budget.ts'
import type { Http2Connection } from '../../../../transport/http2/http2-connection.ts'
import { STREAMS_MAX } from '../../../../transport/http2/http2-session.ts'
import { NO_BYTES } from '../codec/codec.ts'
import { ClientType, Code, type Settings } from '../codec/generated/definition.ts'
import type { HeartbeatRequest, TelemetryCommand } from '../codec/generated/service.ts'
import type { GrpcCaller } from '../grpc-caller.ts'
import { groupOf } from '../names.ts'
import { OK, Refusal } from '../status.ts'
import { StatusOnly, type StreamCall } from '../stream-call.ts'
import { ClientSession, type SessionParts } from './client-session.ts'
import { isLiteType, isPushType } from './client-types.ts'
import type { TelemetryStream } from './telemetry-stream.ts'

/** Approximate memory of a session without its settings. */
const SESSION_BYTES = 2048

/** Longest expected heartbeat gap. The Java client sends heartbeats every 10 s, and reads routes every 30 s. */
const HEARTBEAT_MS_MAX = 15_000

/** Telemetry streams per client. An official client opens one for each address list that leads to this broker. */
const CLIENT_STREAMS_MAX = 32

const TOO_MANY_STREAMS = {
  code: Code.TOO_MANY_REQUESTS,
  message: `a client may have at most ${CLIENT_STREAMS_MAX} Telemetry streams, and this is its oldest. Close those that it no longer uses`,
}

const CONSUMER_TYPES: readonly number[] = [ClientType.PUSH_CONSUMER, ClientType.SIMPLE_CONSUMER]

interface ClientSessionsParts extends SessionParts {
  readonly budget: ConnectionBudget
}

/** The connected clients: their Telemetry streams, settings and heartbeats. */
export class ClientSessions {
  readonly #parts: ClientSessionsParts
  /** The sessions by client key (`GrpcCaller.key`). */
  readonly #sessions = new Map<string, ClientSession>()
  readonly #byConnection = new MultiMap<Http2Connection, ClientSession>()
  readonly #streams = new MultiMap<Http2Connection, TelemetryStream>()

  constructor(parts: ClientSessionsParts) {
    this.#parts = parts
  }

  /** Registers a client's new Telemetry stream. @throws Refusal */
  opened(stream: TelemetryStream): void {
    const session = this.#sessionOf(stream.caller, stream.connection)
    session.streams.add(stream)
    this.#streams.add(stream.connection, stream)
    this.#moveToConnection(session, stream.connection)
    // End the oldest stream, not the new one, or streams of dead connections could lock the client out.
    const [oldest] = session.streams
    if (session.streams.size > CLIENT_STREAMS_MAX) oldest?.refuse(TOO_MANY_STREAMS)
  }

  /** Removes a stream; idempotent. After its last stream, a client leaves its groups until its next heartbeat. */
  closed(stream: TelemetryStream): void {
    const session = this.#sessions.get(stream.caller.key)
    this.#streams.delete(stream.connection, stream)
    if (!session?.streams.delete(stream)) return
    const newest = [...session.streams].at(-1)
    if (newest) this.#moveToConnection(session, newest.connection)
    else this.#end(session)
  }

  /**
   * Handles a command of a client.
   * @throws Refusal; MqError
   */
  async received(stream: TelemetryStream, command: TelemetryCommand, body: Buffer): Promise<void> {
    const session = this.#sessions.get(stream.caller.key)
    const { settings } = command
    if (!settings) session?.commands.received(command)
    if (!session || !settings) return
    checkClientType(settings)
    this.#changeAndRecount(session, () => session.applySettings(settings))
    await this.#register(session, body)
    this.#changeAndRecount(session, () => session.sendSettings(stream, settings))
    stream.settingsMs ??= this.#parts.broker.host.clock.monoMs()
    if (this.#isStuckJavaClient(session, stream.settingsMs)) stream.finish()
  }

  /** Handles the Heartbeat call. */
  async heartbeat({ clientType, group }: HeartbeatRequest, call: StreamCall): Promise<void> {
    const name = group?.name ? groupOf(group) : undefined
    const session = this.#sessionOf(call.caller, call.connection)
    session.heartbeatMs = this.#parts.broker.host.clock.monoMs()
    if (name !== undefined) session.setConsumerGroup(name, isPushType(clientType))
    await this.#register(session, NO_BYTES)
    this.#changeAndRecount(session, () => session.sendChangedSettings())
    call.respond(StatusOnly, { status: OK })
  }

  /** Registers a client for a topic's transaction checks, even if its settings lack the topic or have not arrived. */
  produces({ key }: GrpcCaller, topic: string): void {
    const session = this.#sessions.get(key)
    if (session?.addProducerTopic(topic))
      this.#changeAndRecount(session, () => runToEnd(session.registering()))
  }

  /** Notifies a client that another client has taken over its lite topic. @param key see `GrpcCaller.key` */
  notifyLiteEviction(key: string, liteTopic: string): void {
    this.#sessions.get(key)?.commands.unsubscribeLite(liteTopic)
  }

  /** Returns the connection id under which the client is registered in the broker's groups. */
  idOf({ key }: GrpcCaller): number | undefined {
    return this.#sessions.get(key)?.id
  }

  /** Ends the session of a client that shuts down. The client closes its streams itself. */
  terminated({ key }: GrpcCaller): void {
    const session = this.#sessions.get(key)
    if (session) this.#end(session)
  }

  /** Asks the clients of a connection to connect again, and ends their streams. */
  askToReconnect(connection: Http2Connection): void {
    for (const stream of this.#streams.of(connection)) {
      stream.send({ reconnectEndpointsCommand: {} })
      stream.finish()
    }
  }

  connectionClosed(connection: Http2Connection): void {
    for (const stream of this.#streams.of(connection)) this.closed(stream)
    for (const session of this.#byConnection.of(connection)) this.#end(session)
  }

  /**
   * Detects a Java client that repeats its settings without heartbeats. After a late settings response, a bug in its
   * ClientSessionImpl makes it reject all routes with this broker's addresses, until the stream ends.
   */
  #isStuckJavaClient({ caller, heartbeatMs }: ClientSession, settingsMs: number): boolean {
    const silentMs = this.#parts.broker.host.clock.monoMs() - Math.max(heartbeatMs, settingsMs)
    return caller.language === 'JAVA' && silentMs > HEARTBEAT_MS_MAX
  }

  /** Returns a client's session, creating it if needed. @throws Refusal */
  #sessionOf(caller: GrpcCaller, connection: Http2Connection): ClientSession {
    const known = this.#sessions.get(caller.key)
    if (known) return known
    if (this.#byConnection.countOf(connection) >= STREAMS_MAX)
      throw new Refusal(Code.TOO_MANY_REQUESTS, `at most ${STREAMS_MAX} clients may share a connection`)
    const onExpired = (): void => {
      for (const stream of [...session.streams]) stream.finish()
      this.#end(session)
    }
    const session = new ClientSession(this.#parts, {
      id: this.#parts.budget.nextId(),
      caller,
      connection,
      onExpired,
    })
    this.#sessions.set(caller.key, session)
    this.#attach(session)
    return session
  }

  async #register(session: ClientSession, body: Buffer): Promise<void> {
    const { broker } = this.#parts
    await broker.longRequests.run({ peer: session.caller, body }, session.registering())
    if (!this.#isCurrent(session)) broker.lifecycle.connectionClosed(session.id)
  }

  /** Applies a change to a session, and updates the memory charged for it. */
  #changeAndRecount(session: ClientSession, change: () => void): void {
    try {
      change()
    } finally {
      const { bytes, connection, countedBytes } = session
      if (this.#isCurrent(session)) connection.countMemory(bytes - countedBytes)
      session.countedBytes = bytes
    }
  }

  #moveToConnection(session: ClientSession, connection: Http2Connection): void {
    this.#detach(session)
    session.connection = connection
    this.#attach(session)
  }

  #attach(session: ClientSession): void {
    this.#byConnection.add(session.connection, session)
    session.connection.countMemory(SESSION_BYTES + session.countedBytes)
  }

  #detach(session: ClientSession): void {
    this.#byConnection.delete(session.connection, session)
    session.connection.countMemory(-SESSION_BYTES - session.countedBytes)
  }

  #end(session: ClientSession): void {
    if (!this.#isCurrent(session)) return
    this.#sessions.delete(session.caller.key)
    this.#detach(session)
    session.close()
    this.#parts.broker.lifecycle.connectionClosed(session.id)
  }

  #isCurrent(session: ClientSession): boolean {
    return this.#sessions.get(session.caller.key) === session
  }
}

/** Checks that the settings are of a producer or a supported consumer type. @throws Refusal */
function checkClientType({ clientType = 0, publishing, subscription }: Settings): void {
  if (!publishing && !subscription)
    throw new Refusal(Code.BAD_REQUEST, 'the settings must have publishing or subscription')
  if (subscription && !CONSUMER_TYPES.includes(clientType) && !isLiteType(clientType))
    throw new Refusal(
      Code.UNRECOGNIZED_CLIENT_TYPE,
      `client_type ${clientType} is not supported: use a push consumer or a simple consumer`,
    )
}
