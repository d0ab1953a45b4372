import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { FrameType, frame, headerBlock, opening } from '#ternmq/gateways/grpc/test-kit/raw-frames.ts'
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

it('the memory of the engine returns after many sessions', () => {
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
  const instance = engine.join()
  instance.heap.fill(0xff)
  for (const server of [one, other]) {
    assert.match(String(exchange(server, GOAWAY, request(1, 'a'))), /the engine has failed/)
    assert.ok(server.session.isOver)
  }
  assert.equal(String(exchange(new EchoServer(engine), DATA, request(1, 'b'))), '[b]')
})
