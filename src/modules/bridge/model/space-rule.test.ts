import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { deleteRecords } from '../../../broker/test-kit/test-reclaim.ts'
import { writeSparse } from '../../../store/test-kit/test-archive.ts'
import { TestBridge } from '../test-kit/test-bridge.ts'

const MIB = 1024 * 1024
const BODY = 'x'.repeat(100_000)

function open(t: TestContext, fileBytes: number, capacityBytes = 24 * MIB): TestBridge {
  return new TestBridge(t, { fileBytes, capacityBytes, retention: { isCleanForciblyEnabled: 'auto' } })
}

/** Sends 1 MB per second until the broker refuses, and waits until that has lasted. */
async function fill(test: TestBridge, send: () => unknown): Promise<string> {
  for (let refusedMs = 0; refusedMs < 20_000; await test.pass(100)) {
    refusedMs = test.broker.refusal === undefined ? 0 : refusedMs + 100
    if (refusedMs === 0) await send()
  }
  return test.broker.refusal ?? ''
}

async function untilAccepting(test: TestBridge): Promise<void> {
  await test.fixture.clock.advanceUntil(() => test.broker.refusal === undefined, 60_000)
  assert.equal(test.broker.refusal, undefined)
}

/** Lets another program fill the disk to 91 %. */
async function addNeighbour(test: TestBridge): Promise<void> {
  const { freeBytes, totalBytes } = test.run.disk.space('/')
  writeSparse(test.run.disk, '/other', Buffer.alloc(Math.round(freeBytes - 0.09 * totalBytes), 1))
  await test.pass(3000)
  assert.ok(test.broker.refusal)
}

describe('a broker that deletes nothing for space', () => {
  for (const fileMiB of [1, 6, 128]) {
    it(`gets out of a full disk when its largest topic is emptied, with log files of ${fileMiB} MiB [sweep]`, async (t) => {
      const test = open(t, fileMiB * MIB)
      for (const topic of ['orders', 'junk']) test.run.topic(topic)
      const sent = await test.run.send('orders', 60, BODY.length)
      const refusal = await fill(test, () => test.run.send('junk', 1, BODY.length))
      assert.match(refusal, /: topic junk [\d.]+ MiB \(ternmq topic purge junk\), topic orders 5.7 MiB/)
      assert.doesNotMatch(refusal, /Other programs/)
      deleteRecords(test.fixture, 'junk')
      await untilAccepting(test)
      await test.crash()
      assert.deepEqual(await test.fixture.bodies('orders'), sent)
    })

    it(`gets out of a full disk when a queue is consumed, with log files of ${fileMiB} MiB [sweep]`, async (t) => {
      const test = open(t, fileMiB * MIB)
      test.run.topic('orders')
      const sent = await test.run.send('orders', 60, BODY.length)
      const queue = test.queue("-it's")
      const refusal = await fill(test, () => test.send('', queue.name, BODY))
      assert.ok(refusal.includes(`(ternmq queue purge -- '-it'\\''s'), topic orders`), refusal)
      test.consume(queue, (_, delivery) => delivery.ack())
      await untilAccepting(test)
      assert.deepEqual(await test.fixture.bodies('orders'), sent)
    })
  }

  it('keeps the space for sorting while something holds its large log file [sweep]', async (t) => {
    const test = open(t, 128 * MIB)
    for (const topic of ['orders', 'junk']) test.run.topic(topic)
    const sent = await test.run.send('orders', 60, BODY.length)
    const hold = t.mock.method(test.broker.retention.rules, 'heldFrom', async () => 0)
    assert.match(await fill(test, () => test.run.send('junk', 1, BODY.length)), /to sort the log/)
    hold.mock.restore()
    await untilAccepting(test)
    assert.deepEqual(await test.fixture.bodies('orders'), sent)
  })

  it('says that another program holds the space, and names nothing to clients if it has users', async (t) => {
    const test = open(t, MIB)
    test.run.topic('orders')
    const sent = await test.run.send('orders', 30, BODY.length)
    await addNeighbour(test)
    await test.pass(90_000)
    assert.match(
      test.broker.refusal ?? '',
      /Other programs or files hold about 1\d[\d.]* MiB of that disk.*topic orders/,
    )
    Object.assign(test.broker.settings, { hasUsers: true })
    await test.pass(1000)
    assert.match(
      test.broker.refusal ?? '',
      /of that disk. For operators, ternmq doctor lists the largest holders in its row about space$/,
    )
    assert.match(test.broker.retention.holders.text, /topic orders/)
    assert.deepEqual(await test.fixture.bodies('orders'), sent)
    test.run.disk.unlinkSync('/other')
    await untilAccepting(test)
  })

  it('delivers delayed and timer messages that become due while it refuses sends', async (t) => {
    const test = open(t, MIB / 4)
    test.run.topic('orders')
    await test.fixture.send({ topic: 'orders', body: 'level', properties: { DELAY: '3' } })
    await test.fixture.send({ topic: 'orders', body: 'timer', properties: { TIMER_DELAY_SEC: '20' } })
    await addNeighbour(test)
    assert.deepEqual(await test.fixture.bodies('orders'), [])
    await test.pass(20_000)
    assert.ok(test.broker.refusal)
    assert.deepEqual(await test.fixture.bodies('orders'), ['level', 'timer'])
  })

  it('stores the acks of a queue while another program takes each free block', async (t) => {
    const test = open(t, 4 * MIB, 512 * MIB)
    const queue = test.queue('q')
    for (const body of 'abc') test.send('', 'q', body.repeat(10_000))
    await test.pass(2000)
    test.run.disk.isFilledExternally = true
    await test.pass(2000)
    assert.ok(test.broker.refusal)
    // each round writes a record of its own
    for (let round = 0; round < 60; round++) {
      test.queue(`later ${round}`)
      await test.pass(1100)
    }
    let left = 2
    test.consume(queue, (_, delivery) => left-- > 0 && delivery.ack())
    await test.pass(2000)
    await test.crash()
    assert.deepEqual(await test.bodies('q'), ['c'.repeat(10_000)])
  })

  for (const [fate, isTakenBefore] of [
    ['stored', false],
    ['rejected', true],
  ] as const)
    it(`keeps the blocks for acks when a larger message is ${fate}`, async (t) => {
      const test = open(t, 4 * MIB, 64 * MIB)
      test.run.topic('large')
      const queue = test.queue('q')
      for (const body of 'abc') test.send('', 'q', body)
      await test.pass(2100)
      test.run.disk.isFilledExternally = isTakenBefore
      await Promise.allSettled([test.run.send('large', 1, 500_000)])
      test.run.disk.isFilledExternally = true
      await test.pass(2000)
      let left = 2
      test.consume(queue, (_, delivery) => left-- > 0 && delivery.ack())
      await test.pass(2000)
      await test.crash()
      assert.deepEqual(await test.bodies('q'), ['c'])
      assert.equal((await test.fixture.bodies('large')).length, isTakenBefore ? 0 : 1)
    })

  it('frees a large log file with little to keep, although another program has left little space', async (t) => {
    const test = open(t, 512 * MIB)
    for (const topic of ['orders', 'junk']) test.run.topic(topic)
    const sent = await test.run.send('orders', 3, 1000)
    await test.run.send('junk', 40, BODY.length)
    await test.pass(11_000)
    writeSparse(test.run.disk, '/other', Buffer.alloc(test.run.disk.space('/').freeBytes - MIB / 2, 1))
    await test.pass(15_000)
    assert.ok(test.broker.refusal)
    deleteRecords(test.fixture, 'junk')
    await untilAccepting(test)
    await test.crash()
    assert.deepEqual(await test.fixture.bodies('orders'), sent)
  })
})
