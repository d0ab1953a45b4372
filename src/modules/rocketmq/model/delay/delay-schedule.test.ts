import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { readFile, replaceFileSync } from '../../../../base/atomic-file.ts'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../../../../base/host.ts'
import { Twin } from '../../../../base/twin.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { CQ_ENTRY_BYTES } from '../../../../store/consume-queue/queue-entry.ts'
import { writeAll } from '../../../../store/files/file-sequence.ts'
import { TEST_START_MS, testHost } from '../../../../store/test-kit/test-store.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const SNAPSHOT = '/store/config/delayOffset.json'

function readSnapshot(disk: Disk): string {
  return readFile(disk, SNAPSHOT)?.toString() ?? ''
}

/** @param text undefined deletes the file */
function writeSnapshot(disk: Disk, text: string | undefined): void {
  new Twin(disk, '/store/ternmq/twins/delayOffset.json').delete()
  if (text !== undefined) {
    disk.mkdirSync('/store/config')
    replaceFileSync(disk, SNAPSHOT, Buffer.from(text))
    return
  }
  for (const path of [SNAPSHOT, `${SNAPSHOT}.bak`]) if (disk.statSync(path)) disk.unlinkSync(path)
}

function faultyBroker(): { test: ModuleFixture; disk: FaultyDisk } {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  return { test: ModuleFixture.open({ host: testHost(disk, clock) }), disk }
}

/** Restarts the broker after kill -9: the disk has only what was written to the kernel. */
function killed(disk: FaultyDisk, atMs: number): { test: ModuleFixture; disk: FaultyDisk } {
  const after = disk.afterProcessKill()
  return { test: ModuleFixture.open({ host: testHost(after, new VirtualClock(atMs)) }), disk: after }
}

/** A broker with delayed messages, for random faults. */
class DelayRun {
  /** Due time of each message, by its body. */
  readonly dueMs = new Map<string, number>()
  test: ModuleFixture
  #disk: FaultyDisk

  private constructor(disk: FaultyDisk, clock: VirtualClock) {
    this.#disk = disk
    this.test = this.#open(clock)
  }

  static async open(): Promise<DelayRun> {
    const clock = new VirtualClock(TEST_START_MS)
    const run = new DelayRun(new FaultyDisk({ clock }), clock)
    run.test.topic('orders', 1)
    await clock.settle()
    return run
  }

  async send(level: number): Promise<void> {
    const body = `m${this.dueMs.size}`
    this.dueMs.set(body, this.test.clock.nowMs() + ([1000, 2000, 5000][level - 1] ?? 0))
    this.test.put({ topic: 'orders', body, properties: { DELAY: String(level) } })
    await this.test.clock.settle()
  }

  async wait(ms: number): Promise<void> {
    await this.test.clock.advance(ms)
  }

  /** Fills the disk for a while. */
  async full(ms: number): Promise<void> {
    const end = this.#disk.fail((op) => op.kind === 'write' && op.path.includes('commitlog'), 'ENOSPC')
    await this.test.clock.advance(ms)
    end()
    // after the disk was full, messages are refused until the next check for free space
    await this.test.clock.advance(6000)
  }

  async stop(downMs: number): Promise<void> {
    const nowMs = this.test.clock.nowMs()
    await this.test.close()
    await this.#again(nowMs + downMs)
  }

  async kill(downMs: number): Promise<void> {
    await this.#again(this.test.clock.nowMs() + downMs)
  }

  async #again(nowMs: number): Promise<void> {
    this.#disk = this.#disk.afterProcessKill()
    this.test = this.#open(new VirtualClock(nowMs))
    await this.test.clock.settle()
  }

  #open(clock: VirtualClock): ModuleFixture {
    return ModuleFixture.open({ host: testHost(this.#disk, clock), store: { delayLevels: '1s 2s 5s' } })
  }
}

describe('DelaySchedule', () => {
  it('delivers a message after the delay of its level, not earlier', async () => {
    const test = ModuleFixture.open()
    test.topic('orders')
    await test.send({ topic: 'orders', queueId: 2, body: 'later', properties: { DELAY: '3', TAGS: 'A' } })
    await test.clock.advance(10_000)
    assert.deepEqual(await test.bodies('orders', 2), [])
    await test.clock.advance(1)
    const [message] = await test.messages('orders', 2)
    assert.equal(message?.body.toString(), 'later')
    assert.equal(message?.properties.get('TAGS'), 'A')
    assert.equal(message?.properties.get('REAL_TOPIC'), 'orders')
    await test.close()
  })

  it('is not early by a fraction of a millisecond either', async () => {
    const test = ModuleFixture.open()
    test.topic('orders', 1)
    await test.clock.advance(0.9)
    for (const properties of [{ DELAY: '1' }, { TIMER_DELAY_MS: '1000' }])
      await test.send({ topic: 'orders', body: 'late in its millisecond', properties: { ...properties } })
    await test.clock.advance(999.3)
    // each new message lets the schedules check for due ones
    for (const properties of [{ DELAY: '1' }, { TIMER_DELAY_MS: '1000' }])
      await test.send({ topic: 'orders', properties: { ...properties } })
    assert.deepEqual(await test.bodies('orders'), [])
    await test.clock.advance(2)
    assert.deepEqual(await test.bodies('orders'), ['late in its millisecond', 'late in its millisecond'])
    await test.close()
  })

  it('counts the delay from the arrival of a message, even in a long turn', async () => {
    const test = ModuleFixture.open()
    test.topic('orders', 1)
    test.put({ topic: 'orders', queueId: 0, body: 'first of its turn' })
    test.clock.pass(300)
    for (const properties of [{ DELAY: '1' }, { TIMER_DELAY_SEC: '1' }])
      test.put({ topic: 'orders', body: 'second of its turn', properties: { ...properties } })
    await test.clock.advance(1000)
    assert.deepEqual(await test.bodies('orders'), ['first of its turn'])
    await test.clock.advance(1)
    assert.deepEqual(await test.bodies('orders'), [
      'first of its turn',
      'second of its turn',
      'second of its turn',
    ])
    await test.close()
  })

  it('treats a level above the highest as the highest, and 0 or no level as no delay [sweep]', async () => {
    const test = ModuleFixture.open()
    test.topic('orders')
    await test.send({ topic: 'orders', body: 'highest', properties: { DELAY: '99' } })
    await test.send({ topic: 'orders', body: 'none', properties: { DELAY: '0' } })
    await test.send({ topic: 'orders', body: 'negative', properties: { DELAY: '-1' } })
    assert.deepEqual(await test.bodies('orders'), ['none', 'negative'])
    await test.clock.advance(2 * 3_600_000 + 1)
    assert.deepEqual(await test.bodies('orders'), ['none', 'negative', 'highest'])
    await test.close()
  })

  it('keeps the order of a level, and delivers many messages that are due at the same time [sweep]', async () => {
    const test = ModuleFixture.open()
    test.topic('orders', 1)
    const sent = Array.from({ length: 3000 }, (_, i) => `m${i}`)
    for (const body of sent) test.put({ topic: 'orders', body, properties: { DELAY: '1' } })
    await test.clock.advance(1100)
    assert.deepEqual(await test.bodies('orders'), sent)
    await test.close()
  })

  it('delivers a message in its millisecond, and the following ones together, at most twelve milliseconds late', async () => {
    const test = ModuleFixture.open()
    test.topic('orders', 1)
    for (let i = 0; i < 20; i++) {
      await test.send({ topic: 'orders', properties: { DELAY: '1' } })
      await test.clock.advance(2)
    }
    await test.clock.advance(1100)
    const messages = await test.messages('orders')
    const storedMs = messages.map(({ storeTimestamp }) => storeTimestamp - TEST_START_MS - 1000)
    assert.equal(storedMs[0], 1)
    for (const [i, ms] of storedMs.entries()) assert(ms > 2 * i && ms <= 2 * i + 13, `${i}: ${ms}`)
    assert.equal(new Set(storedMs).size, 5)
    await test.close()
  })

  it('delivers the same messages together while others are being sent [sweep]', async () => {
    const test = ModuleFixture.open()
    test.topic('orders', 1)
    for (let i = 0; i < 700; i++) {
      await test.send({ topic: 'orders', properties: { DELAY: '1' } })
      await test.clock.advance(2)
    }
    const messages = await test.messages('orders')
    const storedMs = messages.map(({ storeTimestamp }) => storeTimestamp - TEST_START_MS - 1000)
    for (const [i, ms] of storedMs.entries()) assert(ms > 2 * i && ms <= 2 * i + 13, `${i}: ${ms}`)
    const deliveriesMs = [...new Set(storedMs)]
    assert(deliveriesMs.length <= messages.length / 4, `${deliveriesMs.length} deliveries`)
    // all but the first are delivered together with a send, when the broker is awake anyway; there
    // is one every two milliseconds
    for (const ms of deliveriesMs.slice(1)) assert.equal(ms % 2, 0, `${ms}`)
    await test.close()
  })

  it('delivers messages that were due during a downtime once, whenever the broker was killed [sweep]', async () => {
    for (const killAfterMs of [0, 500, 999, 1000, 1001, 1500, 4000, 6000, 9000]) {
      const first = faultyBroker()
      first.test.topic('orders', 1)
      for (let i = 0; i < 20; i++) {
        await first.test.send({
          topic: 'orders',
          body: `m${i}`,
          properties: { DELAY: i % 2 === 0 ? '1' : '2' },
        })
        await first.test.clock.advance(100)
      }
      await first.test.clock.advance(killAfterMs)
      const second = killed(first.disk, TEST_START_MS + 60_000)
      await second.test.clock.advance(1000)
      // kill the broker again before any snapshot: the delivered messages are counted from the log
      const third = killed(second.disk, TEST_START_MS + 120_000)
      await third.test.clock.advance(1000)
      const bodies = await third.test.bodies('orders')
      assert.deepEqual(
        bodies.sort(),
        Array.from({ length: 20 }, (_, i) => `m${i}`).sort(),
        `after ${killAfterMs} ms`,
      )
      await third.test.close()
    }
  })

  it('continues when the disk has free space again', async () => {
    const { test, disk } = faultyBroker()
    test.topic('orders', 1)
    await test.send({ topic: 'orders', body: 'm', properties: { DELAY: '1' } })
    const end = disk.fail((op) => op.kind === 'write' && op.path.includes('commitlog'), 'ENOSPC')
    await test.clock.advance(5000)
    assert.deepEqual(await test.bodies('orders'), [])
    end()
    await test.clock.advance(5000)
    assert.deepEqual(await test.bodies('orders'), ['m'])
    await test.close()
  })

  it('continues at its last position after a stop and after a kill, RocketMQ issue #3473', async () => {
    const { test, disk } = faultyBroker()
    test.topic('orders', 1)
    for (let i = 0; i < 50; i++) {
      await test.send({ topic: 'orders', body: `m${i}`, properties: { DELAY: '1' } })
      await test.clock.advance(20)
    }
    await test.clock.advance(500)
    const count = (await test.bodies('orders')).length
    assert.ok(count > 0 && count < 50, `${count} are delivered`)
    const nowMs = test.clock.nowMs()
    await test.close()
    const again = killed(disk, nowMs)
    await again.test.clock.settle()
    assert.equal((await again.test.bodies('orders')).length, count)
    await again.test.clock.advance(2000)
    const last = killed(again.disk, nowMs + 2000)
    await last.test.clock.advance(2000)
    assert.deepEqual(
      await last.test.bodies('orders'),
      Array.from({ length: 50 }, (_, i) => `m${i}`),
    )
    await last.test.close()
  })

  it('continues from the log alone after a failover, RocketMQ issues #2259 and #2357', async () => {
    const first = faultyBroker()
    first.test.topic('orders', 1)
    const put = (from: number, to: number): void => {
      for (let i = from; i < to; i++)
        first.test.put({ topic: 'orders', body: `m${i}`, properties: { DELAY: '1' } })
    }
    put(0, 10)
    await first.test.clock.advance(10_000)
    put(10, 20)
    await first.test.clock.advance(10_000)
    // a replica has the log, but no snapshot or an old one
    for (const snapshot of [undefined, '{"offsetTable":{1:5},"logOffset":0}']) {
      const taken = first.disk.afterProcessKill()
      writeSnapshot(taken, snapshot)
      const test = ModuleFixture.open({ host: testHost(taken, new VirtualClock(TEST_START_MS + 60_000)) })
      await test.clock.advance(2000)
      assert.equal((await test.bodies('orders')).length, 20, `after ${snapshot}`)
      assert.deepEqual(test.broker.feature(rocketmqModel).delays.progress().get(1), { next: 20, end: 20 })
      await test.close()
    }
  })

  it('does not write its file before it has read it, RocketMQ issue #6881', async () => {
    const { test, disk } = faultyBroker()
    test.topic('orders', 1)
    test.put({ topic: 'orders', body: 'm', properties: { DELAY: '1' } })
    await test.clock.advance(10_000)
    await test.close()
    const before = readSnapshot(disk)
    assert.match(before, /1:1/)
    const slow = ModuleFixture.make({ host: testHost(disk, new VirtualClock(TEST_START_MS + 60_000)) })
    await slow.clock.advance(60_000)
    assert.equal(readSnapshot(disk), before)
    slow.broker.open()
    await slow.clock.advance(60_000)
    assert.deepEqual(await slow.bodies('orders'), ['m'])
    await slow.close()
  })

  it('is not blocked by offsets beyond the end of the log, RocketMQ issue #1869 [sweep]', async () => {
    for (const [snapshot, expected] of [
      ['{"offsetTable":{1:25477423,2:3},"logOffset":0}', ['a', 'b']],
      ['{"offsetTable":{1:2},"logOffset":99999999}', ['a', 'b']],
      // RocketMQ's own snapshot: its offsets are used, up to the number of messages
      ['{"offsetTable":{1:25477423}}', ['b']],
    ] as const) {
      const first = faultyBroker()
      first.test.topic('orders', 1)
      await first.test.send({ topic: 'orders', body: 'a', properties: { DELAY: '1' } })
      const disk = first.disk.afterProcessKill()
      writeSnapshot(disk, snapshot)
      const test = ModuleFixture.open({ host: testHost(disk, new VirtualClock(TEST_START_MS)) })
      await test.send({ topic: 'orders', body: 'b', properties: { DELAY: '1' } })
      await test.clock.advance(2000)
      assert.deepEqual(await test.bodies('orders'), expected, snapshot)
      await test.close()
    }
  })

  it('begins at 0 in a log that was emptied', async () => {
    const test = ModuleFixture.open()
    const { disk } = test.host
    await test.close()
    writeSnapshot(disk, '{"offsetTable":{1:7},"logOffset":5000}')
    const again = ModuleFixture.open({ host: testHost(disk) })
    again.topic('orders', 1)
    await again.send({ topic: 'orders', body: 'm', properties: { DELAY: '1' } })
    await again.clock.advance(1001)
    assert.deepEqual(await again.bodies('orders'), ['m'])
    await again.close()
  })

  it('retries only the failed copies, RocketMQ issues #9248 and #6984 [sweep]', async () => {
    for (let failing = 1; failing <= 6; failing++) {
      const { test, disk } = faultyBroker()
      test.topic('orders', 1)
      const sent = Array.from({ length: 40 }, (_, i) => `m${i}`)
      for (const body of sent) {
        test.put({ topic: 'orders', body, properties: { DELAY: '1' } })
        await test.clock.advance(5)
      }
      let writes = 0
      const isLog = (op: { kind: string; path: string }): boolean =>
        op.kind === 'write' && op.path.includes('commitlog')
      const end = disk.fail((op) => isLog(op) && ++writes % 6 >= failing, 'EIO')
      await test.clock.advance(1500)
      end()
      await test.clock.advance(3000)
      assert.deepEqual(await test.bodies('orders'), sent, `write ${failing} and the following ones fail`)
      await test.close()
    }
  })

  it('skips a message that can never be delivered, RocketMQ issue #4226', async () => {
    const test = ModuleFixture.open({ store: { commitLogFileBytes: 1024 * 1024 } })
    test.topic('orders', 1)
    const properties = { DELAY: '1', UNIQ_KEY: 'id', own: 'x'.repeat(31_600) }
    for (const body of ['a', 'b']) test.put({ topic: 'orders', body, properties })
    const queueId = 0
    test.put({ topic: SystemTopic.SCHEDULE, queueId, body: 'the message has no destination' })
    test.put({ topic: SystemTopic.SCHEDULE, queueId, properties: { REAL_TOPIC: 'orders', REAL_QID: '-4' } })
    test.put({ topic: 'orders', body: 'c', properties: { DELAY: '1' } })
    await test.clock.advance(1001)
    assert.deepEqual(await test.bodies('orders'), ['a', 'b', 'c'])
    assert.deepEqual(test.broker.feature(rocketmqModel).delays.progress().get(1), { next: 5, end: 5 })
    await test.close()
  })

  it('skips damaged records, and delivers the others [sweep]', async () => {
    for (const damaged of [[0], [1], [3], [1, 2], [0, 1, 2, 3]]) {
      const { test, disk } = faultyBroker()
      test.topic('orders')
      const places = ['a', 'b', 'c', 'd', 'e'].map((body) =>
        test.put({ topic: 'orders', body, properties: { DELAY: '1' } }),
      )
      // a start checks the last record of the log and of each queue
      test.topic('others')
      test.put({ topic: 'others' })
      await test.clock.settle()
      await test.close()
      // after a clean stop the log is not checked, so later damage is found only when it is read.
      // Damages magic and length
      for (const index of damaged)
        disk.corrupt('/store/commitlog/00000000000000000000', (places[index] ?? 0) + 4 * (index % 2), 0x10)
      const again = killed(disk, TEST_START_MS + 5000)
      await again.test.clock.settle()
      const rest = ['a', 'b', 'c', 'd', 'e'].filter((_, index) => !damaged.includes(index))
      assert.deepEqual(await again.test.bodies('orders'), rest)
      assert.equal(again.test.broker.counters.skipped, damaged.length)
      await again.test.send({ topic: 'orders', body: 'later', properties: { DELAY: '1' } })
      await again.test.clock.advance(1001)
      assert.deepEqual(await again.test.bodies('orders'), [...rest, 'later'])
      await again.test.close()
    }
  })

  it('delivers the messages next to one with a damaged position', async () => {
    // last byte of the queue id and of the queue offset
    for (const byte of [15, 27])
      for (const bit of [1, 2]) {
        const { test, disk } = faultyBroker()
        test.topic('orders')
        const bodies = ['a', 'b', 'c', 'd', 'e']
        const places = bodies.map((body) => test.put({ topic: 'orders', body, properties: { DELAY: '1' } }))
        test.topic('others')
        test.put({ topic: 'others' })
        await test.clock.settle()
        await test.close()
        disk.corrupt('/store/commitlog/00000000000000000000', (places[1] ?? 0) + byte, bit)
        const again = killed(disk, TEST_START_MS + 5000)
        await again.test.clock.settle()
        assert.deepEqual(await again.test.bodies('orders'), ['a', 'c', 'd', 'e'], `${byte} ${bit}`)
        assert.equal(again.test.broker.counters.skipped, 1)
        await again.test.close()
      }
  })

  it('delivers no message early in place of a lost one', async () => {
    const { test, disk } = faultyBroker()
    test.topic('orders')
    test.put({ topic: 'orders', body: 'a', properties: { DELAY: '1' } })
    const lostAt = test.put({ topic: 'orders', body: 'b', properties: { DELAY: '1' } })
    await test.clock.advance(900)
    test.put({ topic: 'orders', body: 'c', properties: { DELAY: '1' } })
    await test.clock.settle()
    await test.close()
    disk.corrupt('/store/commitlog/00000000000000000000', lostAt + 4, 0x10)
    const queue = disk.openSync('/store/consumequeue/SCHEDULE_TOPIC_XXXX/0/00000000000000000000', 'write')
    writeAll(queue, Buffer.alloc(CQ_ENTRY_BYTES), CQ_ENTRY_BYTES)
    queue.closeSync()
    const again = killed(disk, TEST_START_MS + 1100)
    await again.test.clock.settle()
    assert.deepEqual(await again.test.bodies('orders'), ['a'])
    await again.test.clock.advance(1000)
    assert.deepEqual(await again.test.bodies('orders'), ['a', 'c'])
    await again.test.close()
  })

  it('delivers on time if a bit of the due time is flipped [sweep]', async () => {
    const { test, disk } = faultyBroker()
    test.topic('orders', 1)
    test.put({ topic: 'orders', body: 'a', properties: { DELAY: '3' } })
    await test.clock.settle()
    await test.close()
    for (const byte of [12, 16, 18, 19]) {
      const image = disk.afterProcessKill()
      image.corrupt('/store/consumequeue/SCHEDULE_TOPIC_XXXX/2/00000000000000000000', byte, 0x10)
      const again = killed(image, TEST_START_MS + 9000).test
      await again.clock.advance(995)
      assert.deepEqual(await again.bodies('orders'), [])
      await again.clock.advance(10)
      assert.deepEqual(await again.bodies('orders'), ['a'])
      await again.close()
    }
  })

  it('uses the configured levels', async () => {
    const test = ModuleFixture.open({ store: { delayLevels: '3s 1m' } })
    test.topic('orders', 1)
    for (const level of [1, 2, 3])
      test.put({ topic: 'orders', body: `l${level}`, properties: { DELAY: `${level}` } })
    await test.clock.advance(3001)
    assert.deepEqual(await test.bodies('orders'), ['l1'])
    await test.clock.advance(57_000)
    assert.deepEqual(await test.bodies('orders'), ['l1', 'l2', 'l3'])
    assert.equal((await test.messages('orders'))[2]?.properties.get('DELAY'), '2')
    await test.close()
  })

  it('needs little memory when many large messages are due at the same time [sweep]', async () => {
    const test = ModuleFixture.open({
      store: { commitLogFileBytes: 64 * 1024 * 1024, cacheBytesMax: 8 * 1024 * 1024 },
    })
    test.topic('orders', 1)
    for (let i = 0; i < 40; i++) {
      test.put({ topic: 'orders', body: Buffer.alloc(1024 * 1024, i), properties: { DELAY: '1' } })
      await test.clock.settle()
    }
    await test.clock.advance(1200)
    assert.equal((await test.messages('orders')).length, 40)
    await test.close()
  })

  it('agrees with a model through sends, pauses, stops, kills and full disks [sweep]', async () => {
    const ms = fc.integer({ min: 1, max: 3000 })
    const step = fc.oneof(
      {
        weight: 6,
        arbitrary: fc.record({ kind: fc.constant('send' as const), level: fc.integer({ min: 1, max: 3 }) }),
      },
      { weight: 4, arbitrary: fc.record({ kind: fc.constant('wait' as const), ms }) },
      { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom('kill' as const, 'stop' as const), ms }) },
      { weight: 1, arbitrary: fc.record({ kind: fc.constant('full' as const), ms }) },
    )
    const property = fc.asyncProperty(fc.array(step, { minLength: 4, maxLength: 30 }), async (steps) => {
      const run = await DelayRun.open()
      for (const each of steps) {
        if (each.kind === 'send') await run.send(each.level)
        else await run[each.kind](each.ms)
      }
      await run.wait(15_000)
      const { dueMs, test } = run
      const delivered = await test.messages('orders')
      assert.deepEqual(delivered.map(({ body }) => body.toString()).sort(), [...dueMs.keys()].sort())
      for (const { body, storeTimestamp } of delivered)
        assert.ok(storeTimestamp >= (dueMs.get(body.toString()) ?? 0), 'no message is early')
      await test.close()
    })
    await fc.assert(property, { numRuns: 40 })
  })

  it('delivers messages at once that a clock set back would delay forever', async () => {
    const test = ModuleFixture.open()
    test.topic('orders', 1)
    await test.send({ topic: 'orders', body: 'm', properties: { DELAY: '1' } })
    test.clock.setWallMs(test.clock.nowMs() - 3_600_000)
    await test.clock.advance(2000)
    assert.deepEqual(await test.bodies('orders'), ['m'])
    await test.close()
  })
})
