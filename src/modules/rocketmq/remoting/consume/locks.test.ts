import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { encodeHeartbeatData } from '../../../../protocol/body/heartbeat-data.ts'
import { decodeLockedQueues, encodeLockBatch } from '../../../../protocol/body/lock-batch.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { tagSubscription } from '../../../../protocol/model/subscription-data.ts'
import { parseTagExpression } from '../../../../protocol/model/tag-expression.ts'
import { LOCK_MS_MAX } from '../../model/locks/queue-locks.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { type TestConnection, TestGateway } from '../test-kit/test-gateway.ts'

const GROUP = 'billing'
const QUEUE = { topic: 'orders', brokerName: 'broker-a', queueId: 0 }

/** A consumer of the group, as the broker sees it. */
class Consumer {
  readonly clientId: string
  readonly #connection: TestConnection

  constructor(clientId: string, connection: TestConnection) {
    this.clientId = clientId
    this.#connection = connection
  }

  async beat(): Promise<void> {
    const subscription = tagSubscription('orders', parseTagExpression('*'), 1n)
    const body = encodeHeartbeatData({
      clientID: this.clientId,
      heartbeatFingerprint: 0,
      withoutSub: false,
      producerGroups: [],
      consumers: [
        {
          groupName: GROUP,
          consumeType: 'CONSUME_PASSIVELY',
          messageModel: 'CLUSTERING',
          unitMode: false,
          consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
          subscriptionDataSet: [subscription],
        },
      ],
    })
    const { response } = await this.#connection.ask(RequestCode.HEART_BEAT, {}, { body })
    assert.equal(response?.code, ResponseCode.SUCCESS)
  }

  /** @returns whether it now holds the queue */
  async lock(queueId = 0): Promise<boolean> {
    const body = this.#batch(queueId)
    const { response } = await this.#connection.ask(RequestCode.LOCK_BATCH_MQ, {}, { body })
    return decodeLockedQueues(response?.body ?? Buffer.alloc(0)).length === 1
  }

  async leave(): Promise<void> {
    await this.#connection.ask(RequestCode.UNREGISTER_CLIENT, {
      clientID: this.clientId,
      consumerGroup: GROUP,
    })
  }

  async unlock(): Promise<void> {
    await this.#connection.ask(RequestCode.UNLOCK_BATCH_MQ, {}, { body: this.#batch(0) })
  }

  /** @returns the response code */
  async commit(offset: number): Promise<number | undefined> {
    const fields = { consumerGroup: GROUP, topic: 'orders', queueId: '0', commitOffset: String(offset) }
    return (await this.#connection.ask(RequestCode.UPDATE_CONSUMER_OFFSET, fields)).response?.code
  }

  /** Pulls from an offset, and commits it in the same request, as push consumers do. */
  async pull(offset: number): Promise<number | undefined> {
    const { response } = await this.#connection.ask(RequestCode.PULL_MESSAGE, {
      consumerGroup: GROUP,
      topic: 'orders',
      queueId: '0',
      queueOffset: String(offset),
      maxMsgNums: '1',
      sysFlag: '5',
      commitOffset: String(offset),
      suspendTimeoutMillis: '0',
      subscription: '*',
      subVersion: '1',
    })
    return response?.code
  }

  #batch(queueId: number): Buffer {
    return encodeLockBatch({
      consumerGroup: GROUP,
      clientId: this.clientId,
      onlyThisBroker: false,
      queues: [{ ...QUEUE, queueId }],
    })
  }
}

async function setUp(t: TestContext): Promise<{ gateway: TestGateway; old: Consumer; young: Consumer }> {
  const gateway = await TestGateway.open()
  t.after(() => gateway.close())
  gateway.test.topic('orders', 1)
  for (let i = 0; i < 10; i++) await gateway.test.send({ topic: 'orders', body: `m${i}` })
  const [old, young] = [
    new Consumer('old', await gateway.connect()),
    new Consumer('young', await gateway.connect()),
  ]
  for (const consumer of [old, young]) await consumer.beat()
  return { gateway, old, young }
}

describe('a commit', () => {
  it('is refused if a full disk has no block left for it', async (t) => {
    const { gateway, old } = await setUp(t)
    // the store has not had the time to take its reserves
    Object.assign(gateway.test.host.disk, { isFilledExternally: true })
    await gateway.test.clock.advance(1000)
    assert.equal(await old.commit(3), ResponseCode.SERVICE_NOT_AVAILABLE)
    Object.assign(gateway.test.host.disk, { isFilledExternally: false })
    await gateway.test.clock.advance(1000)
    assert.equal(await old.commit(3), ResponseCode.SUCCESS)
  })
})

describe('queues that are consumed in order', () => {
  it('cannot be locked by a client whose id is too long', async (t) => {
    const { gateway } = await setUp(t)
    const client = await gateway.connect()
    const batch = { consumerGroup: GROUP, onlyThisBroker: false, queues: [QUEUE] }
    const lock = async (clientId: string): Promise<number | undefined> => {
      const body = encodeLockBatch({ ...batch, clientId })
      return (await client.ask(RequestCode.LOCK_BATCH_MQ, {}, { body })).response?.code
    }
    assert.equal(await lock('c'.repeat(1025)), ResponseCode.INVALID_PARAMETER)
    assert.equal(await lock('c'.repeat(1024)), ResponseCode.SUCCESS)
  })

  it('reject commits of a client after another has locked them (R13, issue #4086)', async (t) => {
    const { gateway, old, young } = await setUp(t)
    const committed = (): number | undefined => gateway.test.broker.offsets.find(GROUP, 'orders')?.get(0)
    assert.equal(await old.lock(), true)
    assert.equal(await young.lock(), false)
    assert.equal(await old.commit(3), ResponseCode.SUCCESS)
    await old.unlock()
    assert.equal(await old.commit(4), ResponseCode.SUCCESS, 'no other client has locked it yet')
    assert.equal(await young.lock(), true)
    assert.equal(await young.commit(6), ResponseCode.SUCCESS)
    assert.equal(await old.commit(5), ResponseCode.NO_PERMISSION)
    assert.equal(await old.pull(5), ResponseCode.SUCCESS)
    assert.equal(committed(), 6, 'neither by a commit nor by a pull')
    assert.equal(await young.pull(7), ResponseCode.SUCCESS)
    assert.equal(committed(), 7)
    assert.equal(gateway.test.broker.feature(rocketmqModel).commitGuard.refused, 2)
  })

  it('reject lower offsets of a former holder after another client has unlocked them', async (t) => {
    const { gateway, old, young } = await setUp(t)
    gateway.test.topic('orders', 2)
    await old.lock()
    assert.equal(await old.commit(5), ResponseCode.SUCCESS)
    await old.unlock()
    await young.lock()
    await young.lock(1)
    assert.equal(await young.commit(6), ResponseCode.SUCCESS)
    await young.unlock()
    assert.equal(await old.commit(5), ResponseCode.NO_PERMISSION, 'it does not know of the other client')
    assert.equal(await old.commit(6), ResponseCode.SUCCESS)
    const tool = new Consumer('tool', await gateway.connect())
    assert.equal(await tool.commit(2), ResponseCode.SUCCESS)
  })

  it('can be locked by another client a minute after the last renewal, and stay with it', async (t) => {
    const { gateway, old, young } = await setUp(t)
    await old.lock()
    await gateway.test.clock.advance(LOCK_MS_MAX - 5000)
    for (const consumer of [old, young]) await consumer.beat()
    assert.equal(await young.lock(), false)
    await gateway.test.clock.advance(6000)
    assert.equal(await young.lock(), true)
    assert.equal(await old.lock(), false)
    assert.equal(await old.commit(2), ResponseCode.NO_PERMISSION)
  })

  it('are unlocked when their holder leaves the group', async (t) => {
    const { old, young } = await setUp(t)
    assert.equal(await old.lock(), true)
    await young.leave()
    await young.beat()
    assert.equal(await young.lock(), false, 'a client cannot unlock the queue of another')
    await old.leave()
    assert.equal(await young.lock(), true)
  })

  it('can be locked before the first heartbeat of a client, for example by a new broker [sweep]', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders', 1)
    const early = new Consumer('early', await gateway.connect())
    assert.equal(await early.lock(), true)
    const late = new Consumer('late', await gateway.connect())
    assert.equal(await late.lock(), false)
  })

  it('accept commits of tools, and of all clients while they are not locked [sweep]', async (t) => {
    const { gateway, old, young } = await setUp(t)
    assert.equal(await young.commit(1), ResponseCode.SUCCESS, 'consumers without ordering (issue #2837)')
    await old.lock()
    const tool = new Consumer('tool', await gateway.connect())
    assert.equal(await tool.commit(8), ResponseCode.SUCCESS)
    assert.equal(gateway.test.broker.offsets.find(GROUP, 'orders')?.get(0), 8)
  })

  it('reject lower offsets from a connection without heartbeat, unless it holds the lock [sweep]', async (t) => {
    const { gateway, young } = await setUp(t)
    await young.lock()
    assert.equal(await young.commit(6), ResponseCode.SUCCESS)
    const silent = new Consumer('silent', await gateway.connect())
    assert.equal(await silent.commit(5), ResponseCode.NO_PERMISSION)
    assert.equal(await silent.commit(6), ResponseCode.SUCCESS)
    const again = new Consumer('young', await gateway.connect())
    assert.equal(await again.lock(), true)
    assert.equal(await again.commit(4), ResponseCode.SUCCESS, 'its lock identifies the client')
  })

  it('reject lower offsets after a restart as well, until they are locked again (R13, issue #4086)', async (t) => {
    const before = await setUp(t)
    await before.young.lock()
    assert.equal(await before.young.commit(6), ResponseCode.SUCCESS)
    const { host } = before.gateway.test
    await before.gateway.close()
    const gateway = await TestGateway.open({ host })
    t.after(() => gateway.close())
    const committed = (): number | undefined => gateway.test.broker.offsets.find(GROUP, 'orders')?.get(0)
    const [old, young] = [
      new Consumer('old', await gateway.connect()),
      new Consumer('young', await gateway.connect()),
    ]
    assert.equal(await old.commit(5), ResponseCode.NO_PERMISSION, 'it has not sent a heartbeat')
    for (const consumer of [old, young]) await consumer.beat()
    assert.equal(await old.commit(5), ResponseCode.NO_PERMISSION)
    assert.equal(await young.commit(7), ResponseCode.SUCCESS)
    assert.equal(committed(), 7)
    assert.equal(await young.commit(6), ResponseCode.SUCCESS, 'the previous holder may move the offset back')
    assert.equal(await old.lock(), true, 'locks end when the broker stops')
    assert.equal(await old.commit(5), ResponseCode.SUCCESS)
    assert.equal(await young.commit(9), ResponseCode.NO_PERMISSION)
    assert.equal(committed(), 5)
  })

  it('reject higher offsets after a restart from a former holder without heartbeat, once another client has locked them', async (t) => {
    const before = await setUp(t)
    await before.young.lock()
    assert.equal(await before.young.commit(5), ResponseCode.SUCCESS)
    const { host } = before.gateway.test
    await before.gateway.close()
    const gateway = await TestGateway.open({ host })
    t.after(() => gateway.close())
    const [old, young] = [
      new Consumer('old', await gateway.connect()),
      new Consumer('young', await gateway.connect()),
    ]
    assert.equal(await old.lock(), true)
    // The new holder starts at 5. It would later move the offset back from 7.
    assert.equal(await young.commit(7), ResponseCode.NO_PERMISSION)
    assert.equal(gateway.test.broker.offsets.find(GROUP, 'orders')?.get(0), 5)
    await gateway.test.clock.advance(40_000)
    assert.equal(await old.lock(), true)
    await gateway.test.clock.advance(40_000)
    const tool = new Consumer('tool', await gateway.connect())
    assert.equal(await tool.commit(7), ResponseCode.SUCCESS, 'after a minute, it may be a tool')
  })
})
