import { unpooledCopy } from '../../../../base/own-memory.ts'
import type { Http2Connection } from '../../../../transport/http2/http2-connection.ts'
import type { Http2Stream } from '../../../../transport/http2/http2-stream.ts'
import { type Draft, encodeFramed, NO_BYTES } from '../codec/codec.ts'
import { Code, type Status } from '../codec/generated/definition.ts'
import { TelemetryCommand } from '../codec/generated/service.ts'
import type { GrpcCaller } from '../grpc-caller.ts'
import { GrpcStream } from '../grpc-stream.ts'
import { GrpcStatus } from '../status.ts'

/** Size limit of a Telemetry command. The largest commands are thread dumps. */
const COMMAND_BYTES_MAX = 4 * 1024 * 1024

/** Maximum number of commands that wait to be handled. */
const WAITING_MAX = 256

/** The gateway callbacks that a Telemetry stream uses. */
export interface TelemetryOwner {
  /** Handles one command from the client. The promise must not reject. */
  received(stream: TelemetryStream, command: Buffer): Promise<void>
  closed(stream: TelemetryStream): void
}

/** The Telemetry call: a long-lived stream on which client and broker both send commands. */
export class TelemetryStream extends GrpcStream {
  readonly caller: GrpcCaller
  /** Monotonic time at which the client first sent its settings. */
  settingsMs: number | undefined
  readonly #owner: TelemetryOwner
  /** Unparsed commands. They are handled one at a time, because a parsed command takes many times its size. */
  readonly #waiting: Buffer[] = []
  #isInputEnded = false

  constructor(connection: Http2Connection, stream: Http2Stream, caller: GrpcCaller, owner: TelemetryOwner) {
    super(connection, stream)
    this.caller = caller
    this.#owner = owner
  }

  send(command: Draft<TelemetryCommand>): void {
    this.write(encodeFramed(TelemetryCommand, command))
  }

  /** Ends the stream without an error. A client that still runs opens another one. */
  finish(): void {
    this.end(NO_BYTES)
    this.#owner.closed(this)
  }

  /** Ends the stream with both a status message and a gRPC error, because some clients notice only one of them. */
  refuse(status: Status): void {
    this.send({ status })
    this.fail(grpcStatusOf(status), status.message)
    this.#owner.closed(this)
  }

  /** Always false, so the stream never times out: some clients send their settings minutes after they reconnect. */
  protected override get needsMessage(): boolean {
    return false
  }

  protected override accepts(bytes: number): boolean {
    if (bytes <= COMMAND_BYTES_MAX && this.#waiting.length < WAITING_MAX) return true
    const limits = `at most ${COMMAND_BYTES_MAX} bytes, and at most ${WAITING_MAX} may wait`
    this.fail(GrpcStatus.RESOURCE_EXHAUSTED, `a command may have ${limits}`)
    this.#owner.closed(this)
    return false
  }

  protected override received(message: Buffer): void {
    if (this.#waiting.push(unpooledCopy(message)) > 1) return
    this.retain()
    this.#handleNext()
  }

  override inputEnded(): void {
    this.#isInputEnded = true
    if (this.#waiting.length === 0) this.finish()
  }

  protected override closed(): void {
    this.#owner.closed(this)
  }

  #handleNext(): void {
    const [command] = this.#waiting
    if (command) {
      this.connection.whenReady({ run: () => void this.#handle(command) })
      return
    }
    this.release()
    if (this.#isInputEnded) this.finish()
  }

  async #handle(command: Buffer): Promise<void> {
    if (!this.isClosed) await this.#owner.received(this, command)
    this.#waiting.shift()
    this.chargeMemory(-command.length)
    this.#handleNext()
  }
}

function grpcStatusOf({ code }: Status): number {
  if (code === Code.UNAUTHORIZED) return GrpcStatus.UNAUTHENTICATED
  if (code === Code.TOO_MANY_REQUESTS) return GrpcStatus.RESOURCE_EXHAUSTED
  return code < Code.INTERNAL_ERROR ? GrpcStatus.INVALID_ARGUMENT : GrpcStatus.INTERNAL
}
