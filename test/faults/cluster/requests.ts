import { MqError } from '#ternmq/base/errors.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { Turn } from '#ternmq/base/turn.ts'
import type { AdminRequest } from '#ternmq/client/index.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { type Credentials, RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import type { TestEnd } from '../../harness/test-end.ts'

/** Sends requests to chosen members: without routes, and never twice. */
export class Requests {
  readonly #client: RemotingClient

  constructor(cleanup: TestEnd, credentials?: Credentials) {
    const clock = new RealClock()
    const log = { debug() {}, info() {}, warn() {}, error() {} }
    const dispatcher = new RequestDispatcher(log)
    this.#client = new RemotingClient({
      clock,
      log,
      net: new RealNet(log),
      turn: new Turn(clock),
      dispatcher,
      signer: credentials && new RequestSigner(credentials),
    })
    cleanup.after(() => this.#client.close())
  }

  /** Whether there is a connection now. If not, one is opened for a later call. */
  isConnected(address: string): boolean {
    if (this.#client.connected(address)) return true
    void this.#client.connection(address).catch(withoutResponse)
    return false
  }

  /** @returns the response, with any code; undefined if there is none in time */
  ask(address: string, request: AdminRequest, withinMs: number): Promise<RemotingCommand | undefined> {
    return this.#client.invoke(address, request, withinMs).catch(withoutResponse)
  }
}

function withoutResponse(error: unknown): undefined {
  if (error instanceof MqError && (error.kind === 'connectionLost' || error.kind === 'timeout'))
    return undefined
  throw error
}
