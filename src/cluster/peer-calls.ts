import { MqError } from '../base/errors.ts'
import type { Clock } from '../base/host.ts'
import type { Request, Response } from '../protocol/frame/request.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { PeerCall } from '../protocol/peer/peer-call.ts'
import type { RemotingClient } from '../remoting/remoting-client.ts'
import { ServerList } from '../remoting/server-list.ts'

/** Sends and handles calls between a protocol gateway and the same gateway on other brokers. */
export class PeerCalls {
  readonly #clock: Clock
  readonly #client: Pick<RemotingClient, 'invoke'>
  /** The call handlers, by request code. */
  readonly #handlers = new Map<number, (request: Request) => Promise<Response>>()

  /** @param client signs the requests with the credentials of this broker */
  constructor(clock: Clock, client: Pick<RemotingClient, 'invoke'>) {
    this.#clock = clock
    this.#client = client
  }

  /**
   * Sends a call to another broker. Calls to one broker keep their order.
   * @param to `host:port`, as in `ClusterNode.address`
   * @throws PeerRefusal; MqError connectionLost, timeout, badBody
   */
  async forward<Call, Result>(
    to: string,
    kind: PeerCall<Call, Result>,
    call: Call,
    timeoutMs: number,
  ): Promise<Result> {
    const request = { code: kind.code, ...kind.encode(call) }
    const { body, code, remark } = await this.#client.invoke(to, request, timeoutMs)
    if (code === ResponseCode.SUCCESS) return kind.decodeResult(body)
    throw new PeerRefusal(code, remark)
  }

  /** Calls `ask` for one broker after another, until one succeeds. */
  first<Result>(addresses: readonly string[], ask: (address: string) => Promise<Result>): Promise<Result> {
    const parts = { clock: this.#clock, client: this.#client, onSkipped: () => undefined }
    return new ServerList(addresses, parts).firstSuccess(ask)
  }

  /**
   * Registers the handler for one kind of call, replacing an earlier one.
   * @returns a function that removes the handler, unless another has replaced it
   */
  serve<Call, Result>(
    kind: PeerCall<Call, Result>,
    handle: (call: Call) => Result | Promise<Result>,
  ): () => void {
    const handler = async (request: Request): Promise<Response> => ({
      body: kind.encodeResult(await handle(kind.decode(request))),
    })
    this.#handlers.set(kind.code, handler)
    return () => {
      if (this.#handlers.get(kind.code) === handler) this.#handlers.delete(kind.code)
    }
  }

  /** Responds to a request of another broker, whose permission has been checked. */
  respond<Call, Result>(kind: PeerCall<Call, Result>, request: Request): Response | Promise<Response> {
    return this.#handlers.get(kind.code)?.(request) ?? { body: kind.encodeResult(kind.unserved()) }
  }
}

/** The error response of another broker. */
export class PeerRefusal extends MqError {
  readonly code: number
  /** Whether the other broker does not know the call, as is the case with RocketMQ. */
  readonly isUnsupported: boolean
  /** Whether the other broker does not accept the credentials of this one. */
  readonly isDenied: boolean
  /** The text of the response, or else its code. */
  readonly reason: string

  constructor(code: number, remark: string | undefined) {
    super('refused', `${remark ?? ''} (code ${code})`)
    this.code = code
    this.isUnsupported = code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED
    this.isDenied = code === ResponseCode.NO_PERMISSION
    this.reason = remark ?? String(code)
  }
}
