import assert from 'node:assert/strict'
import { connect as openSocket, type Socket } from 'node:net'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import { FrameReader, SerializeType } from '#ternmq/protocol/frame/frame.ts'
import {
  decodeCommand,
  encodeCommand,
  type RemotingCommand,
} from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { until } from '../harness/eventually.ts'
import type { TestSystem } from '../harness/test-system.ts'
import { oddRequest } from './request-grammar.ts'

const REQUESTS_PER_BATCH = 25
const BATCHES_PER_CONNECTION = 20
/** Largest code that fits a binary header. */
const BINARY_CODE_MAX = 0x7fff

/** The only topic that no random request uses. */
export const KEPT = 'kept'

/** Server and requests of a run. */
export interface ServerFuzz {
  readonly system: TestSystem
  readonly address: { readonly host: string; readonly port: number }
  /** Request codes that the server supports. */
  readonly codes: readonly number[]
  readonly seed: string
  readonly requests: number
  /** User that signs most of the requests. */
  readonly signer?: RequestSigner | undefined
  /** A request that must always succeed. */
  readonly probe: { readonly code: number; readonly extFields: Readonly<Record<string, string>> }
}

/** Responses received. */
export interface Responses {
  /** Number of responses by response code. */
  readonly counts: Map<number, number>
  /** Request codes that succeeded at least once. */
  readonly done: Set<number>
}

/**
 * Sends random requests in valid frames to a running server. It must keep responding on the same
 * connections, and no request may cause an unexpected error.
 * @throws Error with the seed and the last requests before the failure
 */
export async function fuzzServer(fuzz: ServerFuzz): Promise<Responses> {
  const random = new SeededRandom(fuzz.seed)
  const responses: Responses = { counts: new Map(), done: new Set() }
  let sent = 0
  while (sent < fuzz.requests) {
    const peer = await Peer.open(fuzz.address, responses)
    for (let batch = 0; batch < BATCHES_PER_CONNECTION && sent < fuzz.requests; batch++) {
      const frames = Array.from({ length: REQUESTS_PER_BATCH }, () => oddFrame(random, fuzz))
      peer.write(frames)
      sent += frames.length
      const place = `seed ${fuzz.seed}, request ${sent - frames.length} to ${sent}`
      await checkAlive(peer, fuzz).catch((cause) => {
        const texts = frames.map((frame) => JSON.stringify(textOf(frame)))
        throw new Error(`${place}: ${cause}\n${texts.join('\n')}`, { cause })
      })
    }
    // some connections close while their long polls are pending
    peer.close()
  }
  return responses
}

async function checkAlive(peer: Peer, { probe, signer, system }: ServerFuzz): Promise<void> {
  const { extFields } = probe
  const response = await peer.request({ ...probe, extFields: signer ? signer.signed(extFields) : extFields })
  assert.equal(response.code, 0, response.remark)
  assert.deepEqual(system.log.faults, [])
}

let opaque = 1

function oddFrame(random: Random, { codes, signer }: ServerFuzz): Buffer {
  const { code, extFields, body } = oddRequest(random, codes)
  const isSigned = signer && randomBelow(random, 20) !== 0
  const isBinary = code <= BINARY_CODE_MAX && randomBelow(random, 2) === 0
  return encodeCommand(
    {
      code,
      body,
      opaque: opaque++,
      language: randomBelow(random, 14),
      version: randomBelow(random, 600),
      flag: randomBelow(random, 10) === 0 ? 2 : 0,
      extFields: isSigned ? signer.signed(extFields, body) : extFields,
    },
    isBinary ? SerializeType.ROCKETMQ : SerializeType.JSON,
  )
}

function textOf(frame: Buffer): object {
  const { code, extFields, body } = decodeCommand(frame)
  return { code, extFields, body: body.toString('latin1').slice(0, 300) }
}

/** A connection that counts responses. */
class Peer {
  readonly #socket: Socket
  readonly #reader = new FrameReader()
  readonly #responses: Responses
  /** Codes of the outstanding requests, by opaque. */
  readonly #outstanding = new Map<number, number>()
  #awaited = 0
  #response: RemotingCommand | undefined

  private constructor(socket: Socket, responses: Responses) {
    this.#socket = socket
    this.#responses = responses
    socket.on('error', () => undefined)
    socket.on('data', (chunk: Buffer) => {
      this.#reader.push(chunk)
      while (this.#reader.next()) this.#take()
    })
  }

  static async open(address: ServerFuzz['address'], responses: Responses): Promise<Peer> {
    const socket = openSocket(address)
    await new Promise((resolve, reject) => socket.once('connect', resolve).once('error', reject))
    return new Peer(socket, responses)
  }

  write(frames: readonly Buffer[]): void {
    for (const frame of frames) {
      const { code, opaque } = decodeCommand(frame)
      this.#outstanding.set(opaque, code)
    }
    this.#socket.write(Buffer.concat(frames))
  }

  async request(command: {
    code: number
    extFields: Readonly<Record<string, string>>
  }): Promise<RemotingCommand> {
    this.#awaited = opaque++
    this.#response = undefined
    this.write([encodeCommand({ ...command, opaque: this.#awaited })])
    await until(
      () => {
        assert.equal(this.#socket.closed || this.#socket.readableEnded, false, 'the connection was closed')
        return this.#received !== undefined
      },
      { withinMs: 60_000 },
    )
    const response = this.#received
    assert.ok(response)
    return response
  }

  get #received(): RemotingCommand | undefined {
    return this.#response
  }

  close(): void {
    this.#socket.destroy()
  }

  #take(): void {
    const { buffer, bodyEnd, headerAt } = this.#reader
    const command = decodeCommand(Buffer.from(buffer.subarray(headerAt - 8, bodyEnd)))
    if ((command.flag & 1) === 0) return
    const { counts, done } = this.#responses
    counts.set(command.code, (counts.get(command.code) ?? 0) + 1)
    const request = this.#outstanding.get(command.opaque)
    if (command.code === 0 && request !== undefined) done.add(request)
    this.#outstanding.delete(command.opaque)
    if (command.opaque === this.#awaited) this.#response = command
  }
}

/** Probe of a broker: requests the number of messages in the kept topic. */
export const brokerProbe = {
  code: RequestCode.GET_MAX_OFFSET,
  extFields: { topic: KEPT, queueId: '0' },
}
