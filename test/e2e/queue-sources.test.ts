import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { TestSource } from '#ternmq/broker/test-kit/test-source.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { ListOffsets, SpecialTimestamp } from '#ternmq/modules/kafka/gateway/fetch/list-offsets-api.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchedRecords, fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import {
  assertStatus,
  bodiesOf,
  messagesIn,
  receiveRequest,
} from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { lagsOf } from '#ternmq/monitoring/consumer-lags.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import { PullSysFlag } from '#ternmq/protocol/message/sys-flag.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const QUEUE = { topic: 'orders', queueId: 0 }
const BODIES = Array.from({ length: 12 }, (_, i) => `m${i}`)
const REASON = /the bucket is unreachable/

/** Only a source has the offsets 0 to 9, and the log has 10 and 11. Offset 6 is the first one since `sinceMs`. */
async function setUp(t: TestContext) {
  const ports = { grpcServerPort: '0', kafkaListenPort: '0' }
  const test = await TestSystem.start(t, {
    settings: { ...ports, mappedFileSizeCommitLog: '65536', fileReservedTime: '0' },
  })
  const [cli, clock] = [new TestCli(test), new RealClock()]
  const broker = (): Broker => test.broker ?? assert.fail()
  const put = async (topic: string, values: readonly string[]): Promise<void> => {
    const queue = queueOf(broker(), topic)
    for (const value of values) putRecord(broker(), queue, { key: undefined, value })
    await until(() => queue.maxOffset === queue.nextOffset)
  }
  await cli.json('topic', 'create', 'orders', '--queues', '1')
  await put('orders', BODIES.slice(0, 6))
  const sinceMs = clock.nowMs() + 3
  await until(() => broker().store.nextStoreTimestampMs > sinceMs + 3)
  await put('orders', BODIES.slice(6, 10))
  await put('filler', Array(4).fill('x'.repeat(40_000)))
  const source = new TestSource(broker(), clock, QUEUE)
  // a stop writes the checkpoint without which no file is deleted
  await test.stopBroker()
  await test.startBroker()
  broker().views.addSource(source)
  await until(async () => {
    await broker().store.deleteExpired()
    return queueOf(broker(), 'orders').localStart === 10
  })
  await put('orders', BODIES.slice(10))
  await until(async () => (await cli.run('topic', 'status', 'orders')).exitCode === 0)
  return { test, cli, source, sinceMs, broker: broker() }
}

it('a slow source that fails causes neither an offset reset nor a skip', async (t) => {
  const { broker, cli, sinceMs, source, test } = await setUp(t)
  const { admin } = await test.client()
  const net = new RealNet(test.log)
  const setDown = (isDown: boolean): void => {
    source.fails = () => isDown
  }

  /** Reads the queue while every second call of the source fails. `read` returns nothing for a retriable error. */
  const readAll = async (read: (offset: number) => Promise<string[]>): Promise<void> => {
    source.callCount = 0
    source.fails = () => source.callCount % 2 === 1
    const results: string[][] = []
    while (results.flat().length < BODIES.length && results.length < 20)
      results.push(await read(results.flat().length))
    assert.deepEqual(results.flat(), BODIES)
    assert.deepEqual(results[0], [])
  }

  const ask = async (code: number, fields: object): Promise<string[]> => {
    const pairs = Object.entries({ ...QUEUE, ...fields }).map(([name, value]) => [name, String(value)])
    const asked = admin.ask(`127.0.0.1:${test.brokerAddress.port}`, {
      code,
      extFields: Object.fromEntries(pairs),
    })
    return asked.then(
      (response) => decodeMessages(response.body).map(({ body }) => String(body)),
      () => assert.rejects(asked, { responseCode: ResponseCode.SYSTEM_BUSY, message: REASON }).then(() => []),
    )
  }

  await t.test('in a pull', async () => {
    const fields = {
      consumerGroup: 'pull',
      maxMsgNums: 3,
      sysFlag: PullSysFlag.SUBSCRIPTION,
      subscription: '*',
    }
    await readAll((queueOffset) => ask(RequestCode.PULL_MESSAGE, { ...fields, queueOffset }))
    setDown(true)
    assert.deepEqual(await ask(RequestCode.PULL_MESSAGE, { ...fields, queueOffset: 10 }), ['m10', 'm11'])
  })

  await t.test('in a pop', async () => {
    const fields = { consumerGroup: 'pop', maxMsgNums: 3, invisibleTime: 600_000, pollTime: 0 }
    await readAll(() => ask(RequestCode.POP_MESSAGE, fields))
  })

  await t.test('in the reads of an import', async () => {
    await readAll((offset) => ask(RequestCode.TERN_READ_COMMITTED, { offset, maxNum: 3 }))
  })

  await t.test('in a gRPC receive, and in a move to the dead letters', async (t) => {
    const grpc = new TestGrpcClient(await net.connect(test.grpcAddress ?? assert.fail(), 30_000))
    t.after(() => grpc.destroy())
    await cli.json('group', 'create', 'grpc')
    broker.queries.commit('grpc', QUEUE, 0)
    let receiptHandle = ''
    await readAll(async () => {
      const call = grpc.post('ReceiveMessage', receiveRequest('grpc', 'orders'))
      await call.ended
      const [first] = messagesIn(call)
      if (!first) assertStatus(call.responses[0]?.status, 'TOO_MANY_REQUESTS', REASON)
      receiptHandle ||= first?.systemProperties?.receiptHandle ?? ''
      return bodiesOf(messagesIn(call))
    })
    const request = { group: { name: 'grpc' }, topic: { name: 'orders' }, receiptHandle }
    for (const isDown of [true, false]) {
      setDown(isDown)
      const { status } = await grpc.ask('ForwardMessageToDeadLetterQueue', request)
      assertStatus(status, isDown ? 'TOO_MANY_REQUESTS' : 'OK')
      assert.equal(broker.queries.max({ topic: '%DLQ%grpc', queueId: 0 }), isDown ? 0 : 1)
    }
  })

  await t.test('in a Kafka fetch, and in a search by time', async (t) => {
    const kafka = new TestKafkaClient(await net.connect(test.kafkaAddress ?? assert.fail(), 30_000))
    t.after(() => kafka.close())
    for (const isolationLevel of [0, 1])
      await readAll(async (offset) => {
        const [partition] = partitionsOf(
          await kafka.ask(Fetch, fetchOf('orders', [offset], { isolationLevel })),
        )
        if (partition?.errorCode === ErrorCode.KAFKA_STORAGE_ERROR) return []
        return fetchedRecords(partition).map(({ value }) => String(value))
      })
    const list = async (timestamp: number) => {
      const { topics } = await kafka.ask(ListOffsets, {
        topics: [{ topic: 'orders', partitions: [{ timestamp }] }],
      })
      return topics[0]?.partitions[0] ?? assert.fail()
    }
    setDown(true)
    assert.equal((await list(SpecialTimestamp.EARLIEST)).offset, 0)
    assert.equal((await list(sinceMs)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
    setDown(false)
    assert.equal((await list(sinceMs)).offset, 6)
  })

  await t.test('in an export', async () => {
    source.callCount = 0
    source.fails = () => source.callCount > 1
    const failed = await cli.run('message', 'export', 'orders')
    assert.equal(failed.exitCode, 1)
    assert.match(failed.error, REASON)
    assert.doesNotMatch(failed.out, /\bm1[01]\b/)
    setDown(false)
    assert.deepEqual((await cli.run('message', 'export', 'orders')).out.match(/\bm\d+\b/g), BODIES)
  })

  await t.test('in a reset', async () => {
    await cli.json('group', 'create', 'reset')
    broker.queries.commit('reset', QUEUE, 11)
    const since = new Date(sinceMs).toISOString()
    for (const [isDown, to, ...expected] of [
      [true, since, 1, 11],
      [false, since, 0, 6],
      [true, 'earliest', 0, 0],
    ] as const) {
      setDown(isDown)
      const { error, exitCode } = await cli.run('offset', 'reset', 'reset', 'orders', '--to', to)
      assert.deepEqual([exitCode, broker.offsets.find('reset', 'orders')?.get(0)], expected, error)
      if (exitCode !== 0) assert.match(error, REASON)
    }
  })

  await t.test('in a lag', async () => {
    await cli.json('group', 'create', 'lag')
    broker.queries.commit('lag', QUEUE, 3)
    setDown(true)
    assert.equal((await lagsOf(broker)).find(({ group }) => group === 'lag')?.behind, 9)
    for (const verb of ['queues', 'progress']) {
      const rows = await cli.json<{ topic: string; lag: number }[]>('group', verb, 'lag')
      assert.equal(rows.find(({ topic }) => topic === 'orders')?.lag, 9, verb)
    }
  })

  const faults = test.log.faults.splice(0)
  assert.ok(faults.length > 0)
  for (const fault of faults) assert.match(fault, REASON)
})
