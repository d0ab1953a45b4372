import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { messageWith, TestReceiver } from '../broker/test-kit/test-queues.ts'
import { writeStoreFormat } from '../store/store-format.ts'
import { TestTier } from './test-kit/test-tier.ts'

const hasText = ({ bucket }: TestTier, text: string) =>
  [...bucket.objects.values()].some((each) => each.includes(text))

describe('a broker with a bucket', () => {
  it('moves its history there, and writes nothing while it is idle', async () => {
    const tier = new TestTier()
    await tier.send('orders', 300)
    await tier.offload()
    assert.equal(tier.store.segments.bytes, 0)
    assert.equal(tier.store.queues.existing('orders', 0)?.localStart, 0)
    await tier.checkSwept()
    const { count } = tier.status.requests.put
    await tier.clock.advance(600_000)
    assert.equal(tier.status.requests.put.count, count)
    assert.deepEqual([tier.status.lagBytes, tier.problems], [0, []])
  })

  it('keeps local files for fileReservedTime, and objects for the time of the tier [sweep]', async () => {
    const tier = new TestTier({
      retention: { fileReservedHours: 2, tieredHours: 3 },
      tier: { intervalMs: 60_000 },
    })
    tier.topic('kept', { 'retention.ms': '-1' })
    await tier.send('orders', 100)
    await tier.send('kept', 100)
    await tier.clock.advance(1.5 * 3_600_000)
    assert.ok(tier.status.historyBytes > 0)
    assert.equal(tier.store.segments.bytes, tier.status.historyBytes)
    await tier.clock.advance(3_600_000)
    assert.deepEqual([tier.store.segments.bytes, hasText(tier, 'orders-0 ')], [0, true])
    await tier.clock.advance(3_600_000)
    assert.deepEqual([hasText(tier, 'orders-0 '), hasText(tier, 'kept-0 ')], [false, true])
    assert.equal(tier.store.queues.existing('orders', 0)?.localStart, 100)
  })

  it('refuses sends on a full disk during an outage, and deletes nothing [sweep]', async () => {
    const tier = new TestTier({
      capacityBytes: 8 * 2 ** 20,
      retention: { fileReservedHours: 72 },
      store: { commitLogFileBytes: 2 ** 19 },
    })
    tier.setOutage(true)
    while (tier.store.refusal === undefined) {
      await tier.send('orders', 5, 20_000)
      await tier.clock.advance(1000)
    }
    await tier.clock.advance(300_000)
    assert.match(tier.store.refusal, /cannot be uploaded: s3:\/\/memory\/broker-a does not respond/)
    assert.ok(tier.status.lagMs > 300_000)
    tier.setOutage(false)
    await tier.clock.advance(30_000)
    assert.deepEqual(
      [tier.store.refusal, tier.store.queues.existing('orders', 0)?.localStart],
      [undefined, 0],
    )
  })

  it('frees uploaded files while an upload hangs [sweep]', async () => {
    const tier = new TestTier({
      capacityBytes: 16 * 2 ** 20,
      retention: { fileReservedHours: 72 },
      store: { commitLogFileBytes: 2 ** 19 },
    })
    for (let second = 0; second < 90; second++) {
      if (second === 60) tier.bucket.fateOf = () => ({ delayMs: 600_000 })
      await tier.send('orders', 10, 20_000)
      await tier.clock.advance(1000)
      assert.equal(tier.store.refusal, undefined)
    }
  })

  it('ends the clients of its queues when it is replaced, and gives new ones the reason', async (t) => {
    const tier = new TestTier()
    const { queues, tierState } = tier.broker
    const reset = t.mock.fn()
    queues.listen({ reset })
    const queue = queues.create('q', { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' })
    queues.publish(messageWith('old'), [queue])
    await tier.clock.advance(1000)
    tierState.set({ ...(tierState.claim ?? assert.fail()), isReplaced: true })
    await tier.clock.advance(2000)
    queues.subscribe(queue, Object.assign(new TestReceiver(), { credit: 1 }))
    await tier.clock.advance(2000)
    assert.equal(reset.mock.callCount(), 1)
    assert.throws(() => queues.checkServing(), /taken over/)
  })

  it('deletes nothing while it waits for its feature level', async () => {
    const first = new TestTier()
    await first.done(first.test.close())
    const disk = new FaultyDisk({ clock: first.clock })
    disk.mkdirSync('/store/ternmq')
    writeStoreFormat(disk, '/store', { level: 8, levelMin: 1, format: 1, used: [] })
    first.bucket.objects.clear()
    const tier = first.beside(disk)
    const sent = await tier.send('orders', 200)
    await tier.clock.advance(20_000)
    assert.equal(await tier.done(tier.store.deleteExpired()), 0)
    assert.match(tier.status.problem ?? '', /ternmq cluster upgrade/)
    tier.store.features.upgrade(9)
    await tier.offload()
    assert.deepEqual([await tier.bodies('orders'), tier.store.segments.bytes], [sent, 0])
  })

  it('tells its group its owner id at its start, also during an outage', async () => {
    let tier = new TestTier()
    await tier.clock.advance(1000)
    tier.setOutage(true)
    tier = await tier.restart()
    const known = tier.broker.tierState.claim?.owners.at(-1)
    tier.setOutage(false)
    await tier.clock.advance(10_000)
    assert.deepEqual(known, { id: (await tier.published()).manifest.owner })
  })

  it('lets neither an empty store nor an older copy write [sweep]', async () => {
    const tier = new TestTier()
    await tier.send('orders', 10)
    await tier.offload()
    const disk = tier.disk.copy({ clock: tier.clock })
    await tier.send('orders', 1)
    await tier.clock.advance(20_000)
    for (const [other, problem] of [
      [tier.beside(), /belongs to another store/],
      [tier.beside(disk), /has messages that this store lacks/],
    ] as const) {
      await other.send('orders', 200)
      await tier.clock.advance(120_000)
      assert.match(other.status.problem ?? '', problem)
      assert.equal(other.status.requests.put.count + other.status.requests.delete.count, 0)
    }
    assert.equal(tier.status.role, 'owner')
  })

  it('refuses a server that ignores conditions, unless it is the only writer', async () => {
    for (const isSingleWriter of [false, true]) {
      const tier = new TestTier({ tier: { isSingleWriter } })
      tier.bucket.ignoresConditions = true
      await tier.clock.advance(20_000)
      assert.equal(/ignores conditional writes/.test(tier.status.problem ?? ''), !isSingleWriter)
      assert.equal(tier.bucket.objects.size > 0, isSingleWriter)
    }
  })

  it('uploads again what the bucket has lost of the archive', async () => {
    let tier = new TestTier()
    await tier.offload()
    tier = await tier.restart()
    await tier.checkSwept()
    for (const key of tier.bucket.objects.keys())
      if (!key.includes('-segment-')) tier.bucket.objects.delete(key)
    await tier.checkSwept()
    assert.match(tier.problems.join(), /has lost objects/)
  })
})
