import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TEST_START_MS, testSettings } from '../../../../broker/test-kit/broker-fixture.ts'
import { PlacementCache } from '../../../../cluster/placements.ts'
import { type ConsumerData, encodeHeartbeatData } from '../../../../protocol/body/heartbeat-data.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { tagSubscription } from '../../../../protocol/model/subscription-data.ts'
import { parseTagExpression } from '../../../../protocol/model/tag-expression.ts'
import { RequestDispatcher } from '../../../../remoting/request-dispatcher.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { StaticTopics } from '../static-topics/static-topics.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'
import { ask } from '../test-kit/test-request.ts'
import { queueOffsetHandlers } from './offsets.ts'
import { PendingEndOffsets } from './pending-end-offsets.ts'

/** Opens a gateway with three messages in queue 0, stored one second apart. */
async function setUp(
  t: TestContext,
): Promise<(code: number, more?: object) => Promise<Record<string, string>>> {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  test.topic('orders')
  for (let i = 0; i < 3; i++) {
    await test.send({ topic: 'orders' })
    await test.clock.advance(1000)
  }
  const client = { invoke: () => assert.fail('no other broker is asked') }
  const dispatcher = new RequestDispatcher(test.broker.host.log)
  const placements = new PlacementCache(test.host, client, [])
  const statics = new StaticTopics(test.broker, { client, dispatcher, placements })
  const family = queueOffsetHandlers(test.broker, new PendingEndOffsets(test.clock), statics)
  return async (code, more = {}) => {
    const { extFields } = await ask(family, code, { fields: { topic: 'orders', queueId: '0', ...more } })
    return { ...extFields }
  }
}

describe('queueOffsetHandlers', () => {
  it('return the first and last offset of a queue, and 0 for a missing queue', async (t) => {
    const asked = await setUp(t)
    assert.deepEqual(await asked(RequestCode.GET_MAX_OFFSET), { offset: '3' })
    assert.deepEqual(await asked(RequestCode.GET_MIN_OFFSET), { offset: '0' })
    assert.deepEqual(await asked(RequestCode.GET_MAX_OFFSET, { queueId: '3' }), { offset: '0' })
    const { timestamp } = await asked(RequestCode.GET_EARLIEST_MSG_STORETIME)
    assert.equal(timestamp, String(TEST_START_MS))
    assert.deepEqual(await asked(RequestCode.GET_EARLIEST_MSG_STORETIME, { queueId: '3' }), {
      timestamp: '-1',
    })
  })

  it('find an offset by time, in both directions', async (t) => {
    const asked = await setUp(t)
    const at = async (afterMs: number, boundaryType = {}): Promise<string | undefined> =>
      (
        await asked(RequestCode.SEARCH_OFFSET_BY_TIMESTAMP, {
          timestamp: String(TEST_START_MS + afterMs),
          ...boundaryType,
        })
      ).offset
    assert.deepEqual([await at(-5), await at(0), await at(500), await at(9000)], ['0', '0', '1', '3'])
    assert.equal(await at(1500, { boundaryType: 'UPPER' }), '1')
    await assert.rejects(at(0, { boundaryType: 'middle' }), { kind: 'invalidParameter' })
  })
})

describe('a new group that starts at the end', () => {
  it('starts at the end of the queue at the time of the response that it has no offset', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const [client, other] = [await gateway.connect(), await gateway.connect()]
    const queue = { topic: 'orders', queueId: '0' }
    const committed = async (more = {}): Promise<number | undefined> => {
      const fields = { ...queue, consumerGroup: 'new', ...more }
      return (await client.ask(RequestCode.QUERY_CONSUMER_OFFSET, fields)).response?.code
    }
    const end = async (connection = client): Promise<string | undefined> =>
      (await connection.ask(RequestCode.GET_MAX_OFFSET, queue)).response?.extFields.offset
    assert.equal(await committed(), ResponseCode.QUERY_NOT_FOUND)
    // a second group of the same client
    assert.equal(await committed({ consumerGroup: 'second' }), ResponseCode.QUERY_NOT_FOUND)
    await gateway.test.send({ topic: 'orders' })
    assert.deepEqual([await end(other), await end(), await end(), await end()], ['1', '0', '0', '1'])
  })

  it('gets the current end if it requests it much later, or did not allow the broker to choose the start', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    const queue = { topic: 'orders', queueId: '0' }
    const end = async (): Promise<string | undefined> =>
      (await client.ask(RequestCode.GET_MAX_OFFSET, queue)).response?.extFields.offset
    const fields = { ...queue, consumerGroup: 'new' }
    await client.ask(RequestCode.QUERY_CONSUMER_OFFSET, { ...fields, setZeroIfNotFound: 'false' })
    await gateway.test.send({ topic: 'orders' })
    assert.equal(await end(), '1')
    await client.ask(RequestCode.QUERY_CONSUMER_OFFSET, { ...fields, queueId: '1' })
    await client.pass(5000)
    await gateway.test.send({ topic: 'orders', queueId: 1 })
    const late = await client.ask(RequestCode.GET_MAX_OFFSET, { ...queue, queueId: '1' })
    assert.equal(late.response?.extFields.offset, '1')
  })
})

describe('a new group whose clients start at the end', () => {
  const heartbeat = (topic: string, more: Partial<ConsumerData> = {}): Buffer => {
    const subscriptionDataSet = [tagSubscription(topic, parseTagExpression('*'), 1n)]
    const consumer: ConsumerData = {
      groupName: 'new',
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      unitMode: false,
      consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
      subscriptionDataSet,
      ...more,
    }
    const rest = { producerGroups: [], heartbeatFingerprint: 0, withoutSub: false }
    return encodeHeartbeatData({ clientID: 'c', consumers: [consumer], ...rest })
  }

  /** Opens a gateway with a topic and a message in each of its two queues, which do not count as young. */
  const setUpOld = async (t: TestContext): Promise<TestGateway> => {
    const { readLimits } = testSettings()
    const gateway = await TestGateway.open({ store: { readLimits: { ...readLimits, hotDistanceBytes: 0 } } })
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    await sendToBoth(gateway)
    return gateway
  }

  const sendToBoth = async ({ test }: TestGateway): Promise<void> => {
    for (const queueId of [0, 1]) await test.send({ topic: 'orders', queueId })
  }

  type Client = Awaited<ReturnType<TestGateway['connect']>>

  /** Returns the start offset of a client, with the same requests as RocketMQ's clients. */
  const startOf = async (client: Client, queueId: string): Promise<string | undefined> => {
    const queue = { topic: 'orders', queueId }
    const committed = await client.ask(RequestCode.QUERY_CONSUMER_OFFSET, { ...queue, consumerGroup: 'new' })
    assert.equal(committed.response?.code, ResponseCode.QUERY_NOT_FOUND)
    return (await client.ask(RequestCode.GET_MAX_OFFSET, queue)).response?.extFields.offset
  }

  it('starts at the end of the queues at the first heartbeat of the group [sweep]', async (t) => {
    const gateway = await setUpOld(t)
    const [first, second] = [await gateway.connect(), await gateway.connect()]
    for (const client of [first, second, first]) {
      await client.ask(RequestCode.HEART_BEAT, {}, { body: heartbeat('orders') })
      await sendToBoth(gateway)
    }
    assert.deepEqual([await startOf(first, '0'), await startOf(second, '1')], ['1', '1'])
    await first.pass(60_000)
    assert.equal(await startOf(first, '0'), '4')
  })

  it('starts at the current end if its clients use another consumeFromWhere', async (t) => {
    const gateway = await setUpOld(t)
    const client = await gateway.connect()
    const body = heartbeat('orders', { consumeFromWhere: 'CONSUME_FROM_TIMESTAMP' })
    await client.ask(RequestCode.HEART_BEAT, {}, { body })
    await sendToBoth(gateway)
    assert.equal(await startOf(client, '0'), '2')
  })

  it('starts in a later topic at the end that it had at the first subscription', async (t) => {
    const gateway = await setUpOld(t)
    gateway.test.topic('others')
    const client = await gateway.connect()
    await client.ask(RequestCode.HEART_BEAT, {}, { body: heartbeat('others') })
    await sendToBoth(gateway)
    await client.ask(RequestCode.HEART_BEAT, {}, { body: heartbeat('orders') })
    await sendToBoth(gateway)
    assert.equal(await startOf(client, '0'), '2')
  })

  it('gets the end at the time of the first heartbeat if its clients are broadcasting', async (t) => {
    const gateway = await setUpOld(t)
    const client = await gateway.connect()
    const body = heartbeat('orders', { messageModel: 'BROADCASTING' })
    const ends: (string | undefined)[] = []
    for (let i = 0; i < 2; i++) {
      await client.ask(RequestCode.HEART_BEAT, {}, { body })
      await sendToBoth(gateway)
      const { response } = await client.ask(RequestCode.GET_MAX_OFFSET, { topic: 'orders', queueId: '1' })
      ends.push(response?.extFields.offset)
    }
    assert.deepEqual(ends, ['1', '3'])
  })
})
