import { isOutOfFiles, MqError, messageOf } from '../base/errors.ts'
import type { Logger } from '../base/host.ts'
import type { LongRequests } from '../base/long-requests.ts'
import { LOADS_MAX, NotLoadedError } from '../base/not-loaded.ts'
import { runToEnd, type Steps } from '../base/steps.ts'
import { ClientVersion } from '../protocol/frame/client-version.ts'
import { HeaderScan } from '../protocol/frame/header-scan.ts'
import { commandOf } from '../protocol/frame/remoting-command.ts'
import { type Handler, type HandlersByCode, Request, type Response } from '../protocol/frame/request.ts'
import { requestCodeName } from '../protocol/frame/request-code.ts'
import type { RemotingConnection, RequestSink } from './remoting-connection.ts'
import { responseCodeOf } from './response-code-of.ts'

/**
 * Handles a frequent request directly from its bytes, and responds through the connection, now or
 * later. Header and buffer are valid only until it returns. Throws MqError for a refused request.
 */
export type FastHandler = (
  connection: RemotingConnection,
  header: HeaderScan,
  bodyAt: number,
  bodyEnd: number,
) => void

/**
 * Checks a large request body in steps.
 * @throws MqError when the request is not allowed
 */
export type BodyCheck = (body: Buffer) => Steps

/** Thrown by a guard that must load something first. Later requests wait, and this one is dispatched again. */
export class CheckPending extends NotLoadedError {}

/** Called before the handler of each request, to check permissions. */
export interface Guard {
  /**
   * Checks a request's permissions. Returns further checks that must pass, if they depend on a large body.
   * @throws MqError when the request is not allowed
   */
  check(
    connection: RemotingConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
  ): BodyCheck | undefined
}

/** Refuses requests that a server in its present role must not handle. */
export interface RoleGuard {
  /** @throws MqError when the request belongs to another server */
  check(code: number): void
}

/** Limits the request rate of clients. */
export interface Throttle {
  /**
   * Returns whether the request is delayed. If so, the throttle has copied it, and dispatches it later.
   * @throws MqError busy when the client must retry later
   */
  delays(connection: RemotingConnection, header: HeaderScan, bodyAt: number, bodyEnd: number): boolean
}

/** Receives the outcome of one request. One of its methods is called, before the response is sent. */
export interface OutcomeListener {
  /** Lets the listener read a large body, before the guard's checks of that body run. */
  readonly reading: BodyCheck | undefined
  /** Called with the response. For a `FastHandler`, it gets an empty one once the handler accepts the request. */
  responded(response: Response): void
  failed(error: unknown): void
}

/** Sees each request before the permission checks, for example for the audit log. */
export interface RequestObserver {
  /** Returns a listener for the request's outcome; undefined if the outcome is not needed. */
  watch(
    connection: RemotingConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
  ): OutcomeListener | undefined
}

/** Passes requests to their handlers, and converts all errors to responses. */
export class RequestDispatcher implements RequestSink {
  /** Header fields for error responses by request code, as Java brokers send them. */
  errorFields: Readonly<Record<number, Readonly<Record<string, string>>>> = {}
  /** Called before the permission checks. Throws to refuse a request that the server must not handle now. */
  gate: ((header: HeaderScan) => void) | undefined
  /** Permission checks. Without a guard, everything is allowed. */
  guard: Guard | undefined
  watcher: RequestObserver | undefined
  /** Spreads the checks of large bodies over several turns. Without it, they run in one turn. */
  longRequests: LongRequests | undefined
  /** Refuses requests that do not fit the server's role. Without it, the server handles all requests. */
  role: RoleGuard | undefined
  /** Without a throttle, no request is delayed. */
  throttle: Throttle | undefined
  /**
   * Maximum size of a request body by code, for handlers that parse the whole body: a large JSON
   * text blocks the event loop for seconds.
   */
  bodyBytesMax: (code: number) => number = () => Number.POSITIVE_INFINITY
  /** During shutdown, newer clients get GO_AWAY. Requests of older ones are still handled. */
  isShuttingDown = false
  readonly #log: Logger
  readonly #handlers = new Map<number, Handler>()
  readonly #fastHandlers = new Map<number, FastHandler>()
  /** How often each request was dispatched again after waiting for data from the bucket. */
  readonly #loadCounts = new WeakMap<HeaderScan, number>()

  constructor(log: Logger) {
    this.#log = log
  }

  /** @throws MqError internal when a code already has a handler */
  add(family: HandlersByCode): void {
    for (const [code, handler] of Object.entries(family)) {
      this.checkCodeIsFree(Number(code))
      this.#handlers.set(Number(code), handler)
    }
  }

  /** Registers handlers for frequent requests, which read the raw bytes. */
  addFast(family: Readonly<Record<number, FastHandler>>): void {
    for (const [code, handler] of Object.entries(family)) {
      this.checkCodeIsFree(Number(code))
      this.#fastHandlers.set(Number(code), handler)
    }
  }

  get codes(): number[] {
    return [...this.#handlers.keys(), ...this.#fastHandlers.keys()].sort((a, b) => a - b)
  }

  /** Dispatches the request whose header was just scanned. */
  dispatch(connection: RemotingConnection, header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    const fast = this.#fastHandlers.get(header.code)
    const watch = this.watcher?.watch(connection, header, bodyAt, bodyEnd)
    try {
      if (this.isShuttingDown && header.version > ClientVersion.V5_3_1) {
        throw new MqError('shuttingDown', 'please go away')
      }
      this.gate?.(header)
      const check = this.guard?.check(connection, header, bodyAt, bodyEnd)
      if (check && fast) runToEnd(check(header.buffer.subarray(bodyAt, bodyEnd)))
      if (this.role !== undefined) this.role.check(header.code)
      if (this.throttle?.delays(connection, header, bodyAt, bodyEnd)) return
      if (fast) {
        fast(connection, header, bodyAt, bodyEnd)
        watch?.responded({})
      } else this.#dispatchSlow(connection, header, bodyAt, bodyEnd, { check, watch })
    } catch (error) {
      this.#handleFailure(connection, header, bodyEnd, { error, watch })
    }
  }

  #handleFailure(
    connection: RemotingConnection,
    header: HeaderScan,
    bodyEnd: number,
    { error, watch }: { readonly error: unknown; readonly watch: OutcomeListener | undefined },
  ): void {
    if (error instanceof NotLoadedError && (this.#loadCounts.get(header) ?? 0) < LOADS_MAX) {
      const again = this.#redispatchWhenLoaded(connection, header, bodyEnd, { loaded: error.loaded, watch })
      if (error instanceof CheckPending) void connection.exclusive(again)
      return
    }
    watch?.failed(error)
    // Rethrow to close the connection, because its stream cannot be parsed any further.
    if (error instanceof MqError && (error.kind === 'badFrame' || error.kind === 'badHeader')) throw error
    this.refuse(connection, header.code, header, error)
  }

  /** Retries a request after its data is loaded from the bucket, instead of making the client retry after `busy`. */
  async #redispatchWhenLoaded(
    connection: RemotingConnection,
    header: HeaderScan,
    bodyEnd: number,
    {
      loaded,
      watch,
    }: { readonly loaded: NotLoadedError['loaded']; readonly watch: OutcomeListener | undefined },
  ): Promise<void> {
    const frame = Buffer.from(header.buffer.subarray(header.at, bodyEnd))
    const copy = new HeaderScan()
    copy.read(frame, 0, header.end - header.at, header.serializeType)
    this.#loadCounts.set(copy, (this.#loadCounts.get(header) ?? 0) + 1)
    connection.onWaitStart()
    connection.countRetained(frame.length)
    try {
      const failure = await loaded
      if (failure) throw failure.error
      if (!connection.isClosed) this.dispatch(connection, copy, copy.end, frame.length)
    } catch (error) {
      watch?.failed(error)
      this.refuse(connection, copy.code, copy, error)
    } finally {
      connection.countRetained(-frame.length)
      connection.onWaitEnd()
    }
  }

  #dispatchSlow(
    connection: RemotingConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
    { check, watch }: { readonly check: BodyCheck | undefined; readonly watch: OutcomeListener | undefined },
  ): void {
    const { code, opaque, isOneway, at } = header
    const handler = this.#handlers.get(code)
    if (!handler) throw new MqError('notSupported', `request type ${code} not supported`)
    const bytesMax = this.bodyBytesMax(code)
    if (bodyEnd - bodyAt > bytesMax)
      throw new MqError(
        'badBody',
        `the request body has ${bodyEnd - bodyAt} bytes; the maximum is ${bytesMax}`,
      )
    // Copy the body, because the handler may keep it longer than the buffer is valid.
    const body = Buffer.from(header.buffer.subarray(bodyAt, bodyEnd))
    const request = new Request(commandOf(header, body), connection)
    connection.countSlowRequest()
    const steps = check || watch?.reading ? runChecksInOrder([watch?.reading, check], body) : undefined
    const checked = steps && (this.longRequests ? this.longRequests.run(request, steps) : runToEnd(steps))
    const result =
      checked instanceof Promise
        ? connection.exclusive(checked.then(() => handler(request)))
        : handler(request)
    if (result instanceof Promise) {
      const keptBytes = bodyEnd - at
      connection.countRetained(keptBytes)
      const ended = watch ? reportingOutcome(result, watch) : result
      void this.respondLater(connection, code, { opaque, isOneway, keptBytes }, ended)
      return
    }
    watch?.responded(result)
    if (!isOneway) connection.respond(opaque, result)
  }

  /** Responds with the result of a request, or with its error. Never rejects. */
  async respondLater(
    connection: RemotingConnection,
    code: number,
    origin: { opaque: number; isOneway: boolean; keptBytes?: number },
    result: Promise<Response>,
  ): Promise<void> {
    connection.onWaitStart()
    try {
      const reply = await result
      if (origin.isOneway) return
      const bytes = reply.body?.length ?? 0
      // Wait for the peer to read: concurrent requests can finish together and overflow the output buffer.
      while (connection.lacksRoomFor(bytes)) {
        connection.countMemory(bytes)
        await new Promise<void>((resolve) => connection.whenWritten(resolve))
        connection.countMemory(-bytes)
      }
      connection.respond(origin.opaque, reply)
    } catch (error) {
      this.refuse(connection, code, origin, error)
    } finally {
      connection.countRetained(-(origin.keptBytes ?? 0))
      connection.onWaitEnd()
    }
  }

  protected nameOf(code: number): string | undefined {
    return requestCodeName(code)
  }

  /** Responds with an error. */
  refuse(
    connection: RemotingConnection,
    code: number,
    origin: { readonly opaque: number; readonly isOneway: boolean },
    error: unknown,
  ): void {
    const isExpected = error instanceof MqError && error.kind !== 'internal'
    if (!isExpected)
      this.#log.error(
        { err: error, code: this.nameOf(code) ?? code, peer: connection.address },
        'request failed unexpectedly',
      )
    if (origin.isOneway) return
    const own = error instanceof MqError ? error.fields : undefined
    const extFields = own ? { ...this.errorFields[code], ...own } : this.errorFields[code]
    const responseCode = responseCodeOf(
      error instanceof MqError ? error.kind : isOutOfFiles(error) ? 'notWritable' : 'internal',
    )
    connection.respond(origin.opaque, {
      code: responseCode,
      remark: messageOf(error),
      ...(extFields && { extFields }),
    })
  }

  /** @throws MqError internal if the request code cannot get a handler, as when it already has one */
  protected checkCodeIsFree(code: number): void {
    if (this.#handlers.has(code) || this.#fastHandlers.has(code)) {
      throw new MqError('internal', `request code ${code} has two handlers`)
    }
  }
}

function* runChecksInOrder(checks: readonly (BodyCheck | undefined)[], body: Buffer): Steps {
  for (const check of checks) if (check) yield* check(body)
}

function reportingOutcome(result: Promise<Response>, watch: OutcomeListener): Promise<Response> {
  return result.then(
    (response) => {
      watch.responded(response)
      return response
    },
    (error: unknown) => {
      watch.failed(error)
      throw error
    },
  )
}
