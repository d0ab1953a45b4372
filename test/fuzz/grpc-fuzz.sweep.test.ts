import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import { testHost } from '#ternmq/broker/test-kit/broker-fixture.ts'
import { Code } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { GrpcStatus } from '#ternmq/modules/rocketmq/grpc/status.ts'
import { KeptLog } from '#ternmq/modules/rocketmq/grpc/test-kit/kept-log.ts'
import {
  callFrames,
  FrameType,
  frame,
  headersFrame,
  numberFrame,
  opening,
  prefixOf,
  RawClient,
  SETTINGS_ACK,
} from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import { message, TestGrpc } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { bytesOf, changedBytesOf, oneOf, type Sample, samplesOf } from './grpc-samples.ts'
import { withBytesChanged } from './mutation.ts'

// For a longer run: FUZZ_ROUNDS=300 npm test -- grpc-fuzz. A round has a broker of its own. FUZZ_SEED repeats a
// run with the seed it printed.
const rounds = Number(process.env.FUZZ_ROUNDS ?? 2)
const seed = process.env.FUZZ_SEED ?? String(Date.now())

const CALLS = 400
const CONNECTIONS = 80

/** Longer than a long poll, and than the time for an incomplete request. */
const LATE_MS = 45_000

type Fuzz = (grpc: TestGrpc, random: Random, samples: readonly Sample[]) => Promise<void>

const framed = (bytes: Buffer): Buffer => Buffer.concat([prefixOf(bytes.length), bytes])

/** After each round, the broker must have logged no error, count no memory, and still work. */
async function run(t: TestContext, fuzz: Fuzz): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const log = new KeptLog()
    const host = testHost(undefined, undefined, log)
    // a hook of the test would keep each broker until its end
    const grpc = await TestGrpc.open(
      { after: () => undefined },
      { host, settings: { recallMessageEnable: true } },
    )
    try {
      grpc.topic('orders')
      grpc.group('fifo', { consumeMessageOrderly: true })
      await fuzz(grpc, new SeededRandom(`${seed} ${round}`), await samplesOf(grpc))
      await grpc.until(() => grpc.budget.memory.usedBytes === 0 && grpc.gateway.isIdle)
      await grpc.send(message('orders'))
      assert.deepEqual(log.matching(/^error|sent an invalid request/), [])
    } catch (error) {
      t.diagnostic(`failed in round ${round}`)
      throw error
    } finally {
      await grpc.close()
    }
  }
}

/** Returns a frame that is well-formed, but may be out of place. */
function oddFrame(random: Random, streamId: number): Buffer {
  const { DATA, GOAWAY, PING, RST_STREAM, WINDOW_UPDATE } = FrameType
  const id = oneOf(random, [streamId, streamId, 1, 0])
  return oneOf(random, [
    numberFrame(RST_STREAM, id, oneOf(random, [0, 1, 8])),
    numberFrame(WINDOW_UPDATE, id, oneOf(random, [0, 1, 1000, 2 ** 31 - 1])),
    frame(DATA, randomBelow(random, 2), id, prefixOf(oneOf(random, [0, 9, 100_000, 2 ** 32 - 1]))),
    frame(PING, randomBelow(random, 2), 0, Buffer.alloc(8)),
    frame(GOAWAY, 0, 0, Buffer.from([0, 0, 0, 0, 0, 0, 0, randomBelow(random, 2)])),
    frame(randomBelow(random, 12), randomBelow(random, 64), id, random.bytes(randomBelow(random, 10))),
    SETTINGS_ACK,
  ])
}

/** Returns the writes of a client, of which some are damaged. */
function writesOf(random: Random, samples: readonly Sample[]): Buffer[] {
  const writes = [opening(oneOf(random, [0, 10, 65_535, 2 ** 30]))]
  for (let id = 1; id < 12; id += 2) {
    const sample = oneOf(random, samples)
    const request = framed(randomBelow(random, 4) === 0 ? changedBytesOf(random, sample) : bytesOf(sample))
    const call = callFrames(
      id,
      sample[0],
      randomBelow(random, 8) === 0 ? withBytesChanged(random, request) : request,
    )
    const leftOpen = [headersFrame(id, sample[0]), frame(FrameType.DATA, 0, id, request.subarray(0, 16_384))]
    writes.push(...(randomBelow(random, 4) > 0 ? [call] : leftOpen))
    if (randomBelow(random, 3) === 0) writes.push(oddFrame(random, id))
  }
  return writes.map((bytes) => (randomBelow(random, 12) === 0 ? withBytesChanged(random, bytes) : bytes))
}

it(`changed requests of all gRPC methods get a response that is no internal error (seed ${seed})`, (t) =>
  run(t, async (grpc, random, samples) => {
    const calls = Array.from({ length: CALLS }, (_, index) => {
      const sample = samples[index % samples.length] as Sample
      const request = changedBytesOf(random, sample)
      const call = grpc.client.open(sample[0])
      call.stream.end(framed(request))
      return { call, shown: `${sample[0]} ${request.toString('hex', 0, 400)}` }
    })
    await grpc.pass(10)
    await grpc.pass(LATE_MS)
    await grpc.until(() => calls.every(({ call }) => call.isClosed))
    for (const { call, shown } of calls) {
      const { grpcMessage, grpcStatus, responses } = call
      assert.ok(grpcStatus !== undefined && grpcStatus !== GrpcStatus.INTERNAL, `${grpcMessage}: ${shown}`)
      assert.ok(responses.length > 0 || grpcStatus !== GrpcStatus.OK || shown.startsWith('Telemetry'), shown)
      for (const { status } of responses)
        assert.notEqual(status?.code, Code.INTERNAL_ERROR, `${status?.message}: ${shown}`)
    }
    // a heartbeat keeps a session until its connection closes
    await grpc.ask('NotifyClientTermination', {})
  }))

it(`changed bytes of HTTP/2 harm only their own connection (seed ${seed})`, (t) =>
  run(t, async (grpc, random, samples) => {
    const connections = await grpc.settled(
      Promise.all(Array.from({ length: CONNECTIONS }, () => grpc.dial())),
    )
    const clients = connections.map((each) => ({
      client: new RawClient(each),
      writes: writesOf(random, samples),
    }))
    while (clients.some(({ writes }) => writes.length > 0)) {
      for (const { client, writes } of clients) {
        client.send(...writes.splice(0, randomBelow(random, 4)))
        if (randomBelow(random, 60) === 0) client.connection.destroy()
      }
      await grpc.test.clock.advance(1)
    }
    await grpc.send(message('orders'))
    await grpc.pass(LATE_MS)
    for (const { client } of clients) client.connection.destroy()
  }))
