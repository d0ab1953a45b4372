import assert from 'node:assert/strict'
import type { MethodName } from '#ternmq/modules/rocketmq/grpc/methods.ts'
import {
  callFrames,
  FrameFlag,
  FrameType,
  opening,
  SETTINGS_ACK,
} from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import { cpuUsOf, until } from './gate-broker.ts'
import type { LoopConnection } from './loop-net.ts'

const FRAME_HEAD_BYTES = 9
const PREFIX_BYTES = 5

/** Calls in flight. Their requests stay within the smallest window of HTTP/2. */
const WAVE_CALLS = 16

/** A gRPC client that prepares its frames before the measured time, and decodes the responses after it. */
export class GrpcCalls {
  readonly #connection: LoopConnection
  readonly #input = Buffer.alloc(2 * 1024 * 1024)
  #inputEnd = 0
  #readEnd = 0
  /** Positions of the DATA frames in `#input`. */
  readonly #dataAt: number[] = []
  #callCount = 0
  #endedCount = 0

  private constructor(connection: LoopConnection) {
    this.#connection = connection
    connection.onWrite = (bytes) => this.#take(bytes)
  }

  static async open(connection: LoopConnection): Promise<GrpcCalls> {
    const calls = new GrpcCalls(connection)
    connection.feed(opening())
    await until(() => calls.#readEnd > 0)
    connection.feed(SETTINGS_ACK)
    return calls
  }

  /** Makes one call for each request. @returns the CPU time and the messages of all of them */
  async run(method: MethodName, requests: readonly Buffer[]): Promise<{ us: number; responses: Buffer[] }> {
    const waves: { bytes: Buffer; end: number }[] = []
    for (let at = 0; at < requests.length; at += WAVE_CALLS) {
      const wave = requests.slice(at, at + WAVE_CALLS)
      const frames = wave.map((request) => callFrames(2 * this.#callCount++ + 1, method, request))
      waves.push({ bytes: Buffer.concat(frames), end: this.#callCount })
    }
    const send = async (): Promise<void> => {
      for (const { bytes, end } of waves) {
        this.#connection.feed(bytes)
        await until(() => this.#endedCount === end)
      }
    }
    const usPerCall = await cpuUsOf(requests.length, send, () => this.#endedCount)
    return { us: usPerCall * requests.length, responses: this.#takeResponses() }
  }

  #take(bytes: Buffer): void {
    const input = this.#input
    input.set(bytes, this.#inputEnd)
    this.#inputEnd += bytes.length
    for (let at = this.#readEnd; this.#endOf(at) <= this.#inputEnd; at = this.#readEnd) {
      const type = input[at + 3]
      if (type === FrameType.DATA) this.#dataAt.push(at)
      else if (type === FrameType.HEADERS && input.readUInt8(at + 4) & FrameFlag.END_STREAM)
        this.#endedCount++
      this.#readEnd = this.#endOf(at)
    }
  }

  #endOf(frameAt: number): number {
    return frameAt + FRAME_HEAD_BYTES + this.#input.readUIntBE(frameAt, 3)
  }

  #takeResponses(): Buffer[] {
    assert.equal(this.#readEnd, this.#inputEnd)
    const input = this.#input
    const byStream = this.#dataAt
      .splice(0)
      .sort((one, other) => input.readInt32BE(one + 5) - input.readInt32BE(other + 5))
    const data = Buffer.concat(byStream.map((at) => input.subarray(at + FRAME_HEAD_BYTES, this.#endOf(at))))
    this.#inputEnd = 0
    this.#readEnd = 0
    const responses: Buffer[] = []
    for (let at = 0, end = 0; at < data.length; at = end) {
      end = at + PREFIX_BYTES + data.readUInt32BE(at + 1)
      responses.push(data.subarray(at + PREFIX_BYTES, end))
    }
    return responses
  }
}
