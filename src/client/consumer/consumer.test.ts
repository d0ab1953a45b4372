import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { languageName } from '../../protocol/frame/language.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { ClientError } from '../client-error.ts'
import { NAMESRV, TestCluster } from '../test-kit/test-cluster.ts'
import { note, Shop, texts } from '../test-kit/test-shop.ts'

const { PULL_MESSAGE, UPDATE_CONSUMER_OFFSET } = RequestCode

const NEWS = Array.from({ length: 8 }, (_, i) => `new-${i}`)

/**
 * Returns what a new group receives if its client sends right after `run()`.
 * @param known topics that the client has sent to before
 */
async function seenBehindRun(seed: number, known: readonly string[]): Promise<string[]> {
  const cluster = new TestCluster(seed)
  await cluster.startNamesrv(NAMESRV)
  for (const name of ['a', 'b']) await cluster.startBroker(name)
  for (const topic of ['orders', 'others']) cluster.topic(topic, 4)
  const client = await cluster.client()
  const producer = client.producer()
  for (const topic of known)
    for (let i = 0; i < 8; i++) await cluster.result(producer.send({ topic, body: 'old' }))
  const seen = note(client.consumer({ group: 'g', topic: 'orders', from: 'latest' }))
  await cluster.result(Promise.all(NEWS.map((body) => producer.send({ topic: 'orders', body }))))
  await cluster.clock.advance(6000)
  await cluster.close()
  return texts(seen).sort()
}

describe('Consumer', () => {
  it('handles every message of all queues once', async () => {
    const shop = await Shop.open()
    await shop.send(100)
    const seen = note(shop.consumer())
    await shop.cluster.until(() => seen.length === 100)
    await shop.send(10)
    await shop.cluster.until(() => seen.length === 110)
    assert.equal(new Set(seen.map(({ messageId }) => messageId)).size, 110)
  })

  it('handles messages that arrive between start and run', async () => {
    const shop = await Shop.open(1)
    await shop.send(3)
    const consumer = shop.consumer()
    await shop.cluster.result(consumer.start())
    await shop.cluster.until(() => consumer.unsettledCount === 3)
    const seen = note(consumer)
    await shop.cluster.until(() => seen.length === 3)
    await shop.cluster.close()
  })

  it('receives a message at once, not with the next poll', async () => {
    const shop = await Shop.open(1)
    const seen = note(shop.consumer())
    await shop.cluster.clock.advance(5000)
    await shop.send(1)
    assert((await shop.cluster.until(() => seen.length === 1)) < 10)
  })

  it('sends heartbeats with everything that brokers need', async () => {
    const shop = await Shop.open()
    const consumer = shop.consumer({ filter: 'a || b' })
    await shop.cluster.result(consumer.start())
    const heartbeat = shop.broker.heartbeats.at(-1)
    assert.equal(heartbeat?.clientID, shop.client.clientId)
    assert.match(shop.client.clientId, /^10\.0\.1\.1@ternmq-[0-9a-f]{12}$/)
    const [data] = heartbeat?.consumers ?? []
    assert.equal(data?.groupName, 'g')
    assert.equal(data?.consumeType, 'CONSUME_PASSIVELY')
    assert.equal(data?.messageModel, 'CLUSTERING')
    assert.equal(data?.consumeFromWhere, 'CONSUME_FROM_FIRST_OFFSET')
    const subscriptions = data?.subscriptionDataSet.map(({ topic, subString }) => `${topic} ${subString}`)
    assert.deepEqual(subscriptions, ['orders a || b', '%RETRY%g *'])
    // all RocketMQ versions accept this language code, and it is not Java's
    await shop.send(1)
    const languages = new Set(shop.broker.requests.map(({ language }) => languageName(language)))
    assert.deepEqual([...languages], ['OTHER'])
    const count = shop.broker.heartbeats.length
    await shop.cluster.clock.advance(31_000)
    assert(shop.broker.heartbeats.length > count)
  })

  it('handles only messages that match its filter, even if the broker returns more', async () => {
    const shop = await Shop.open(1)
    for (const tag of ['AaAa', 'BBBB', 'c']) await shop.send(3, { tag })
    const consumer = shop.consumer({ filter: 'BBBB' })
    const seen = note(consumer)
    await shop.cluster.until(() => seen.length === 3)
    await shop.cluster.clock.advance(6000)
    assert.deepEqual([...new Set(seen.map(({ tag }) => tag))], ['BBBB'])
    assert.equal(shop.broker.committed('g', 'orders', 0), 9)
  })

  it('starts at the configured position', async () => {
    const froms = [
      ['earliest', 0],
      ['latest', 5],
      [{ getTime: () => 1_795_000_100_000 }, 3],
    ] as const
    for (const [from, expected] of froms) {
      const shop = await Shop.open(1)
      await shop.send(3)
      shop.cluster.clock.setWallMs(1_795_000_100_000)
      await shop.send(2)
      const seen = note(shop.consumer({ from }))
      await shop.cluster.clock.advance(2000)
      await shop.send(1)
      await shop.cluster.clock.advance(2000)
      assert.deepEqual(seen[0]?.queueOffset, expected, String(from))
    }
  })

  it('with latest, receives everything that is sent while it starts, and nothing older', async () => {
    const shop = await Shop.open()
    await shop.send(8)
    const seen = note(shop.consumer({ from: 'latest' }))
    await shop.send(20)
    await shop.cluster.until(() => seen.length >= 20)
    await shop.cluster.clock.advance(6000)
    assert.deepEqual(texts(seen).sort(), Array.from({ length: 20 }, (_, i) => String(i)).sort())
  })

  for (const [routes, known] of [
    ['no route', []],
    ['a route of the broker', ['others']],
    ['the route of the topic', ['orders']],
  ] as const) {
    it(`receives everything that its client sends after run(), with ${routes} [sweep]`, async () => {
      for (let seed = 1; seed <= 20; seed++)
        assert.deepEqual(await seenBehindRun(seed, known), NEWS, `seed ${seed}`)
    })
  }

  it('receives the first messages of a topic that is created later', async () => {
    const shop = await Shop.open()
    const seen = note(shop.client.consumer({ group: 'g', topic: 'new', from: 'latest' }))
    await shop.cluster.clock.advance(1000)
    shop.cluster.topic('new', 2)
    const producer = shop.client.producer()
    for (const body of ['0', '1', '2']) await shop.cluster.result(producer.send({ topic: 'new', body }))
    await shop.cluster.until(() => seen.length === 3)
  })

  it('commits its start offset at once, so that no later message is lost after a crash', async () => {
    const shop = await Shop.open(1)
    await shop.send(2)
    const consumer = shop.consumer({ from: 'latest' })
    await shop.cluster.result(consumer.start())
    await shop.send(3)
    await shop.cluster.until(() => consumer.unsettledCount === 3)
    assert.equal(shop.broker.committed('g', 'orders', 0), 2)
  })

  it('continues at the committed offset, regardless of its options', async () => {
    const shop = await Shop.open(1)
    await shop.send(5)
    shop.broker.offsets.set('g orders 0', 3)
    const seen = note(shop.consumer())
    await shop.cluster.until(() => seen.length === 2)
    assert.deepEqual(texts(seen), ['3', '4'])
  })

  it('commits settled messages every 5 s, and the rest on close', async () => {
    const shop = await Shop.open(1)
    await shop.send(10)
    const waiting: (() => void)[] = []
    const consumer = shop.consumer({ concurrency: 100 })
    void consumer.run((message) => {
      if (message.queueOffset !== 4) return undefined
      return new Promise<void>((resolve) => waiting.push(resolve))
    })
    await shop.cluster.until(() => waiting.length === 1)
    await shop.cluster.clock.advance(6000)
    assert.equal(shop.broker.committed('g', 'orders', 0), 4)
    waiting[0]?.()
    await shop.cluster.result(consumer.close())
    assert.equal(shop.broker.committed('g', 'orders', 0), 10)
    assert.deepEqual(shop.broker.clientIds('g'), [])
    assert(shop.broker.countOf(UPDATE_CONSUMER_OFFSET) >= 1)
  })

  it('retries a failed commit', async () => {
    const shop = await Shop.open(1)
    await shop.send(3)
    shop.broker.intercept.set(UPDATE_CONSUMER_OFFSET, () => ({
      code: ResponseCode.SYSTEM_ERROR,
      remark: 'not now',
    }))
    shop.broker.intercept.set(PULL_MESSAGE, (request) =>
      // ignore commits that pulls carry
      (request.integer('sysFlag') & 1) === 1 ? { code: ResponseCode.SYSTEM_BUSY } : undefined,
    )
    const consumer = shop.consumer()
    const seen = note(consumer)
    await shop.cluster.until(() => seen.length === 3)
    await shop.cluster.clock.advance(6000)
    assert.equal(shop.broker.committed('g', 'orders', 0), undefined)
    await assert.rejects(shop.cluster.result(consumer.commit()), { code: 'refused' })
    shop.broker.intercept.clear()
    await shop.cluster.clock.advance(6000)
    assert.equal(shop.broker.committed('g', 'orders', 0), 3)
  })

  it('runs at most concurrency handlers at the same time', async () => {
    const shop = await Shop.open(4)
    await shop.send(60)
    let runningHandlers = 0
    let runningMax = 0
    let done = 0
    void shop.consumer({ concurrency: 7 }).run(async () => {
      runningMax = Math.max(runningMax, ++runningHandlers)
      await new Promise<void>((resolve) => shop.cluster.clock.after(5, resolve))
      runningHandlers--
      done++
    })
    await shop.cluster.until(() => done === 60)
    assert.equal(runningMax, 7)
  })

  it('uses the default of an option that is undefined', async () => {
    const shop = await Shop.open(1)
    await shop.send(3)
    const unset: object = { concurrency: undefined, flow: { countMax: undefined }, suspendMs: undefined }
    const seen = note(shop.consumer(unset))
    await shop.cluster.until(() => seen.length === 3)
  })

  it('pauses pulling a queue at its limits', async () => {
    const shop = await Shop.open(1)
    await shop.send(200)
    const waiting: (() => void)[] = []
    const consumer = shop.consumer({ concurrency: 1000, flow: { countMax: 64 } })
    void consumer.run(() => new Promise<void>((resolve) => waiting.push(resolve)))
    await shop.cluster.clock.advance(2000)
    assert.equal(waiting.length, 64)
    assert.equal(consumer.unsettledCount, 64)
    for (const resolve of waiting.splice(0, 1)) resolve()
    await shop.cluster.clock.advance(2000)
    assert.equal(consumer.unsettledCount, 63 + 32)
    let done = 1
    while (done < 200) {
      done += waiting.length
      for (const resolve of waiting.splice(0)) resolve()
      await shop.cluster.clock.advance(1000)
    }
    assert.equal(consumer.unsettledCount, 0)
  })

  it('handles nothing while it is paused', async () => {
    const shop = await Shop.open(1)
    const consumer = shop.consumer()
    const seen = note(consumer)
    await shop.cluster.clock.advance(1000)
    consumer.pause()
    await shop.send(5)
    await shop.cluster.clock.advance(60_000)
    assert.equal(seen.length, 0)
    consumer.resume()
    await shop.cluster.until(() => seen.length === 5)
  })

  it('finds a topic that is created later', async () => {
    const shop = await Shop.open(1)
    const consumer = shop.client.consumer({ group: 'late', topic: 'later', from: 'earliest' })
    const seen = note(consumer)
    await shop.cluster.clock.advance(20_000)
    const producer = shop.client.producer()
    await shop.cluster.result(producer.send({ topic: 'later', body: 'x' }))
    assert((await shop.cluster.until(() => seen.length === 1)) < 6000)
  })

  it('subscribes to a further topic while it is running', async () => {
    const shop = await Shop.open(1)
    shop.cluster.topic('more', 1)
    const consumer = shop.consumer()
    const seen = note(consumer)
    await shop.cluster.clock.advance(1000)
    await shop.cluster.result(consumer.subscribe('more', 'x'))
    await shop.cluster.result(shop.client.producer().send({ topic: 'more', body: 'm', tag: 'x' }))
    await shop.cluster.until(() => seen.length === 1)
  })

  it('skips damaged messages, reports them once, and continues after them', async () => {
    for (const pullBatchMax of [1, 32]) {
      const shop = await Shop.open(2)
      await shop.send(4, { queueIndex: 0 })
      await shop.send(3, { queueIndex: 1 })
      for (const offset of [1, 3]) shop.broker.damage('orders', 0, offset)
      const damaged: string[] = []
      shop.client.on('damaged', ({ queue, error }) => damaged.push(`${queue.queueId} ${error.message}`))
      const seen = note(shop.consumer({ pullBatchMax }))
      await shop.cluster.clock.advance(6500)
      const bodies = seen.map(({ queue, text }) => `${queue.queueId} ${text}`).sort()
      assert.deepEqual(bodies, ['0 0', '0 2', '1 0', '1 1', '1 2'])
      assert.equal(damaged.length, pullBatchMax === 1 ? 2 : 1)
      assert.match(
        damaged[0] ?? '',
        /^0 queue 0 of orders at a: the body does not match its CRC; skipped damaged messages between offsets \d and \d/,
      )
      assert.equal(shop.broker.committed('g', 'orders', 0), 4)
    }
  })

  it('rejects a second consumer of the group in the same client, and invalid options', async () => {
    const shop = await Shop.open(1)
    await shop.cluster.result(shop.consumer().start())
    await assert.rejects(shop.cluster.result(shop.consumer().start()), { code: 'invalidParameter' })
    assert.throws(() => shop.consumer({ group: 'a b' }), { code: 'invalidParameter' })
    assert.throws(() => shop.consumer({ topic: 'a/b' }), { code: 'invalidParameter' })
    assert.throws(() => shop.consumer({ filter: '||' }), { code: 'subscriptionParseFailed' })
    assert.throws(() => shop.consumer({ from: Number.NaN }), { code: 'invalidParameter' })
  })
})

describe('Consumer.close', () => {
  it('waits for running handlers, starts no others, and commits the settled messages', async () => {
    const shop = await Shop.open(1)
    await shop.send(10)
    const done: number[] = []
    const consumer = shop.consumer({ concurrency: 2 })
    const running = consumer.run(async ({ queueOffset }) => {
      await new Promise<void>((resolve) => shop.cluster.clock.after(1000, resolve))
      done.push(queueOffset)
    })
    await shop.cluster.clock.advance(500)
    await shop.cluster.result(consumer.close())
    await running
    assert.deepEqual(done, [0, 1])
    assert.equal(shop.broker.committed('g', 'orders', 0), 2)
  })

  it('waits at most drainMs, and leaves unfinished messages to be delivered again', async () => {
    const shop = await Shop.open(1)
    await shop.send(3)
    let reason: unknown
    const consumer = shop.consumer()
    void consumer.run(({ queueOffset }, { signal }) => {
      if (queueOffset !== 1) return undefined
      signal.addEventListener('abort', () => {
        reason = signal.reason
      })
      return new Promise(() => undefined)
    })
    await shop.cluster.clock.advance(500)
    const startMs = shop.cluster.clock.monoMs()
    await shop.cluster.result(consumer.close({ drainMs: 2000 }))
    assert(shop.cluster.clock.monoMs() - startMs < 2100)
    assert.equal((reason as ClientError).code, 'closed')
    assert.equal(shop.broker.committed('g', 'orders', 0), 1)
  })

  it('is called by the signal of run and by Client.close, and can be called twice', async () => {
    const shop = await Shop.open(1)
    const controller = new AbortController()
    const consumer = shop.consumer()
    const running = consumer.run(() => undefined, { signal: controller.signal })
    await shop.cluster.clock.advance(500)
    controller.abort()
    await shop.cluster.result(running)
    await shop.cluster.result(consumer.close())
    const other = shop.consumer()
    const second = other.run(() => undefined)
    await shop.cluster.result(shop.client.close())
    await shop.cluster.result(shop.client.close())
    await second
    await assert.rejects(other.start(), { code: 'closed' })
  })

  it('leaves no timer', async () => {
    const shop = await Shop.open(4)
    const before = shop.cluster.clock.timerCount
    const client = await shop.cluster.client()
    const seen = note(shop.consumer({}, client))
    await shop.send(20)
    await shop.cluster.until(() => seen.length === 20)
    await shop.cluster.result(client.close())
    await shop.cluster.clock.advance(40_000)
    assert(shop.cluster.clock.timerCount <= before + 1)
  })

  it('works before start', async () => {
    const shop = await Shop.open(1)
    await shop.cluster.result(shop.consumer().close())
    assert.equal(shop.broker.heartbeats.length, 0)
  })
})
