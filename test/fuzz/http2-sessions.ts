// Drives several sessions of one engine with random clients. Their server echoes a header and the body.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { Random } from '#ternmq/base/host.ts'
import {
  FrameFlag,
  FrameType,
  frame,
  headerBlock,
  numberFrame,
  opening,
  SETTINGS_ACK,
  splitFrames,
} from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import { Http2Engine, INPUT_BYTES } from '#ternmq/transport/http2/http2-engine.ts'
import { Http2Session } from '#ternmq/transport/http2/http2-session.ts'
import { type Http2Stream, headerList } from '#ternmq/transport/http2/http2-stream.ts'
import { oneOf } from './grpc-samples.ts'
import { withBytesChanged } from './mutation.ts'

const { CONTINUATION, DATA, HEADERS, RST_STREAM, WINDOW_UPDATE } = FrameType
const { END_HEADERS, END_STREAM, PADDED } = FrameFlag

export const REQUEST = { ':method': 'POST', ':scheme': 'http', ':authority': 'a', ':path': '/' }

export function echoEngine(random: Random): Http2Engine {
  return new Http2Engine({ clock: new VirtualClock(0), random }, ['mark'])
}

export class EchoServer {
  readonly session: Http2Session
  readonly output: Buffer[] = []
  /** How each stream has ended, in the order of their beginnings. */
  readonly ends: boolean[][] = []

  constructor(engine: Http2Engine) {
    this.session = new Http2Session(engine, {
      opened: (stream) => this.#echo(stream),
      hasFrames: () => undefined,
      write: (bytes, from, end) => void this.output.push(Buffer.from(bytes.subarray(from, end))),
    })
  }

  /** Sends all that it can, and returns the frames so far. */
  frames(): ReturnType<typeof splitFrames>['frames'] {
    while (this.session.send());
    const { frames, rest } = splitFrames(Buffer.concat(this.output))
    assert.equal(rest.length, 0)
    return frames
  }

  #echo(stream: Http2Stream): void {
    const ends: boolean[] = []
    this.ends.push(ends)
    stream.respond(headerList({ ':status': 200 }))
    stream.write(Buffer.from(`[${stream.headers[0] ?? ''}]`))
    stream.listener = {
      isIncomplete: false,
      endIfLate: () => false,
      read: (chunk, from, end) => stream.write(Buffer.from(chunk.subarray(from, end))),
      inputEnded: () => stream.end(headerList({ end: 1 })),
      sent: () => undefined,
      streamClosed: (isComplete) => void ends.push(isComplete),
    }
  }
}

/** Returns the frames of a valid request, and its echo unless it is cancelled. */
function requestOf(random: Random, id: number): { frames: Buffer[]; echo: Buffer | undefined } {
  const mark = oneOf(random, [
    undefined,
    '',
    'same',
    'same',
    random.bytes(randomBelow(random, 900)).toString('hex'),
  ])
  const block = headerBlock({ ...REQUEST, ...(mark !== undefined && { mark }) })
  const cut = randomBelow(random, block.length)
  const parts = Array.from({ length: randomBelow(random, 6) }, () =>
    Buffer.alloc(oneOf(random, [0, 1, 3, 100, 16_000]), random.bytes(7)),
  )
  const isCancelled = randomBelow(random, 5) === 0
  const frames = [
    Buffer.concat([
      frame(HEADERS, 0, id, block.subarray(0, cut)),
      frame(CONTINUATION, END_HEADERS, id, block.subarray(cut)),
    ]),
    ...parts.map((part) =>
      randomBelow(random, 4) > 0
        ? frame(DATA, 0, id, part)
        : frame(DATA, PADDED, id, Buffer.concat([Buffer.of(2), part, Buffer.alloc(2)])),
    ),
    isCancelled ? numberFrame(RST_STREAM, id, 8) : frame(DATA, END_STREAM, id),
    numberFrame(WINDOW_UPDATE, id, 100_000),
  ]
  return { frames, echo: isCancelled ? undefined : Buffer.concat([Buffer.from(`[${mark ?? ''}]`), ...parts]) }
}

/** Mixes the frames of several requests. */
function clientOf(random: Random, isValid: boolean): { rest: Buffer; echoes: (Buffer | undefined)[] } {
  const writes = [opening(oneOf(random, [0, 7, 65_535])), SETTINGS_ACK]
  const requests: ReturnType<typeof requestOf>[] = []
  for (let id = 1; id < 16; id += 2) {
    requests.push(requestOf(random, id))
    for (const { frames } of requests) writes.push(...frames.splice(0, 1 + randomBelow(random, 3)))
  }
  writes.push(...requests.flatMap(({ frames }) => frames))
  for (let count = isValid ? 0 : 3; count > 0; count--) {
    const at = randomBelow(random, writes.length)
    const odd = frame(
      randomBelow(random, 17),
      randomBelow(random, 64),
      randomBelow(random, 18),
      random.bytes(randomBelow(random, 9)),
    )
    const changed = withBytesChanged(random, writes[at] as Buffer)
    writes.splice(at, randomBelow(random, 2), oneOf(random, [odd, changed, oneOf(random, writes)]))
  }
  return { rest: Buffer.concat(writes), echoes: requests.map(({ echo }) => echo) }
}

/**
 * Valid clients must get their own echoes, however their bytes are split, and whatever the others send.
 * @returns a hash of all output
 */
export function runSessions(seed: number | string): string {
  const random = new SeededRandom(seed)
  const engine = echoEngine(random.fork('engine'))
  const clients = [true, true, false, false, false, false].map((isValid) => ({
    isValid,
    server: new EchoServer(engine),
    ...clientOf(random, isValid),
  }))
  while (clients.some(({ rest }) => rest.length > 0)) {
    const client = oneOf(random, clients)
    const bytes = 1 + randomBelow(random, oneOf(random, [4, 4, 30, 30, 30, 1000, INPUT_BYTES]))
    client.server.session.receive(client.rest.subarray(0, bytes))
    client.rest = client.rest.subarray(bytes)
    if (randomBelow(random, 3) === 0) client.server.session.send()
  }
  const hash = createHash('sha1')
  for (const { echoes, isValid, server } of clients) {
    server.frames()
    if (isValid) assertEchoes(server, echoes)
    assert.ok(server.session.bytes < 256 * 1024)
    // the engine traps if a closed session has memory left
    server.session.close()
    assert.ifError(server.session.fault)
    assert.ok(server.ends.every(({ length }) => length === 1))
    hash.update(Buffer.concat(server.output))
  }
  return hash.digest('hex')
}

function assertEchoes(server: EchoServer, echoes: readonly (Buffer | undefined)[]): void {
  const data = server.frames().filter(({ type }) => type === DATA)
  assert.deepEqual([server.session.error, server.session.streams.size], [undefined, 0])
  assert.equal(server.ends.flat().filter(Boolean).length, echoes.filter(Boolean).length)
  for (const [index, echo] of echoes.entries()) {
    const own = data.filter(({ streamId }) => streamId === 2 * index + 1)
    if (echo) assert.ok(Buffer.concat(own.map(({ payload }) => payload)).equals(echo), `echo ${index}`)
  }
}
