import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import {
  FrameType,
  forStreams,
  frame,
  headerBlock,
  numberFrame,
  opening,
} from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import { EchoServer, echoEngine, REQUEST, runSessions } from './http2-sessions.ts'

// For a longer run: FUZZ_ROUNDS=10000 npm test -- http2-fuzz. FUZZ_SEED repeats a run with the seed it printed.
const rounds = Number(process.env.FUZZ_ROUNDS ?? 100)
const seed = process.env.FUZZ_SEED ?? String(Date.now())

const { DATA, GOAWAY, HEADERS, RST_STREAM } = FrameType
const request = (id: number, mark: string) => frame(HEADERS, 5, id, headerBlock({ ...REQUEST, mark }))

function exchange(server: EchoServer, wanted: number, ...frames: Buffer[]): Buffer[] {
  server.session.receive(Buffer.concat([opening(), ...frames]))
  return server.frames().flatMap(({ payload, type }) => (type === wanted ? [payload] : []))
}

it(`sessions of one engine get only their own bytes, and free their memory (seed ${seed})`, () => {
  for (let round = 0; round < rounds; round++) runSessions(`${seed} ${round}`)
  assert.equal(runSessions(seed), runSessions(seed))
})

it('too many bytes of headers reset only their stream', () => {
  const server = new EchoServer(echoEngine(new SeededRandom(1)))
  const resets = exchange(server, RST_STREAM, request(1, 'x'.repeat(16_300)), request(3, 'short'))
  assert.deepEqual([resets, server.ends], [[Buffer.of(0, 0, 0, 11)], [[true]]])
})

it('a client may cancel all its streams at once, and their late frames are dropped', () => {
  const server = new EchoServer(echoEngine(new SeededRandom(1)))
  server.session.receive(opening())
  for (let id = 1; id < 2048; id += 2) {
    const late = forStreams(7, () => frame(DATA, 0, id, Buffer.of(1)))
    server.session.receive(Buffer.concat([request(id, ''), numberFrame(RST_STREAM, id, 8), late]))
  }
  assert.ok(!server.frames().some(({ type }) => type === GOAWAY))
})

it('a small response does not wait for a large one', () => {
  const server = new EchoServer(echoEngine(new SeededRandom(1)))
  exchange(
    server,
    DATA,
    forStreams(2, (id) => frame(HEADERS, 4, id, headerBlock(REQUEST))),
  )
  server.session.streams.get(1)?.write(Buffer.alloc(1_000_000))
  server.session.streams.get(3)?.write(Buffer.alloc(20))
  const data = server.frames().filter(({ type }) => type === DATA)
  assert.deepEqual(
    data.slice(2, 5).map(({ streamId }) => streamId),
    [1, 3, 1],
  )
})

it('no stream is served after the one that GOAWAY names', () => {
  const server = new EchoServer(echoEngine(new SeededRandom(1)))
  exchange(server, DATA, frame(HEADERS, 4, 1, headerBlock(REQUEST)))
  server.session.finish(() => undefined)
  server.session.receive(frame(FrameType.PING, 1, 0, Buffer.alloc(8)))
  server.session.receive(request(3, ''))
  const last = server.frames().findLast(({ type }) => type === GOAWAY)
  assert.deepEqual([last?.payload.readUInt32BE(0), server.ends.length], [1, 1])
})

it('the memory of the engine returns after many sessions [sweep]', () => {
  const engine = echoEngine(new SeededRandom(1))
  const [first, ...others] = Array.from({ length: 1000 }, () => new EchoServer(engine).session)
  const peakBytes = engine.bytes
  for (const session of others) session.close()
  assert.ok(engine.bytes < peakBytes / 7)
  first?.close()
  assert.equal(engine.bytes, 0)
})

it('after a fault of the engine its sessions end, and new ones work', () => {
  const engine = echoEngine(new SeededRandom(1))
  const [one, other] = [new EchoServer(engine), new EchoServer(engine)]
  const instance = engine.acquireInstance()
  instance.heap.fill(0xff)
  for (const server of [one, other]) {
    assert.match(String(exchange(server, GOAWAY, request(1, 'a'))), /the engine has failed/)
    assert.ok(server.session.isOver)
  }
  assert.equal(String(exchange(new EchoServer(engine), DATA, request(1, 'b'))), '[b]')
})
