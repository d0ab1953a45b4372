import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { DEDUP_KEY } from '../../../protocol/message/message-properties.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { AppendOutcome } from '../../../store/append/pending-appends.ts'
import { TEST_START_MS, testHost } from '../../../store/test-kit/test-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import { IncomingMessage } from '../message/incoming-message.ts'

const WINDOW_MS = 60_000

interface Result {
  readonly outcome: AppendOutcome
  readonly queueId: number
  readonly queueOffset: number
  readonly physicalOffset: number
}

/** A broker that deduplicates messages within one minute. */
class DedupRun {
  readonly test: ModuleFixture
  readonly disk: FaultyDisk
  readonly #settings: Partial<BrokerSettings>

  private constructor(disk: FaultyDisk, clock: VirtualClock, settings: Partial<BrokerSettings>) {
    this.disk = disk
    this.#settings = settings
    this.test = ModuleFixture.open({
      host: testHost(disk, clock),
      settings: { dedupWindowMs: WINDOW_MS, ...settings },
    })
    for (const topic of ['orders', 'other']) this.test.topic(topic, 2)
  }

  static open(settings: Partial<BrokerSettings> = {}): DedupRun {
    const clock = new VirtualClock(TEST_START_MS)
    return new DedupRun(new FaultyDisk({ clock }), clock, settings)
  }

  killed(): DedupRun {
    const clock = new VirtualClock(this.test.clock.nowMs())
    return new DedupRun(this.disk.afterProcessKill(), clock, this.#settings)
  }

  async restarted(): Promise<DedupRun> {
    await this.test.close()
    return new DedupRun(this.disk, this.test.clock, this.#settings)
  }

  async ended(how: 'kill' | 'stop'): Promise<DedupRun> {
    await this.test.clock.settle()
    return how === 'kill' ? this.killed() : this.restarted()
  }

  /** Sends within the current turn. */
  put(
    key: string | undefined,
    body: string,
    more: Parameters<ModuleFixture['put']>[0] | object = {},
  ): Promise<Result> {
    return new Promise((resolve) => {
      const { properties, ...parts } = { properties: {}, ...more }
      const keyed = { ...(key !== undefined && { [DEDUP_KEY]: key }), ...properties }
      this.test.put(
        { topic: 'orders', body, ...parts, properties: keyed },
        {
          appended: (outcome, _token, queueId, queueOffset, physicalOffset) =>
            resolve({ outcome, queueId, queueOffset, physicalOffset }),
        },
      )
    })
  }

  async send(key: string | undefined, body: string, more?: object): Promise<Result> {
    const result = this.put(key, body, more)
    await this.test.clock.settle()
    return result
  }

  async bodies(): Promise<string[]> {
    return [...(await this.test.bodies('orders', 0)), ...(await this.test.bodies('orders', 1))]
  }
}

/** Model: a list of all sends decides which ones are stored. */
class SentKeys {
  storedCount = 0
  readonly #storedMs = new Map<number, number>()

  /** @param isInTurn whether the next send is in the same turn */
  async send(run: DedupRun, key: number, isInTurn: boolean): Promise<void> {
    this.#note(key, run.test.clock.nowMs())
    void run.put(`k${key}`, 'm')
    if (!isInTurn) await run.test.clock.settle()
  }

  #note(key: number, nowMs: number): void {
    if (nowMs - (this.#storedMs.get(key) ?? Number.NEGATIVE_INFINITY) < WINDOW_MS) return
    this.#storedMs.set(key, nowMs)
    this.storedCount++
  }
}

describe('Deduplication', () => {
  it('stores a message once and repeats the first response', async () => {
    const run = DedupRun.open()
    const first = await run.send('k', 'a', { queueId: 1 })
    await run.send(undefined, 'between')
    const again = await run.send('k', 'b', { queueId: 0 })
    assert.deepEqual(again, first)
    assert.deepEqual(await run.bodies(), ['between', 'a'])
    assert.equal(run.test.broker.dedup.repeatedCount, 1)
    await run.test.close()
  })

  it('sends the same response to repetitions that arrive while the first message is being stored', async () => {
    const run = DedupRun.open()
    const results = [run.put('k', 'a'), run.put('k', 'b'), run.put('k', 'c')]
    await run.test.clock.settle()
    const [one, two, three] = await Promise.all(results)
    assert.deepEqual([two, three], [one, one])
    assert.deepEqual(await run.bodies(), ['a'])
    await run.test.close()
  })

  it('does not use the key of a refused message for a committed one', async () => {
    const run = DedupRun.open()
    const half = await run.send(undefined, 'committed', { properties: { TRAN_MSG: 'true', PGROUP: 'g' } })
    assert.throws(() => run.test.put({ topic: 'orders', body: '', properties: { [DEDUP_KEY]: 'k' } }))
    run.test.broker
      .feature(rocketmqModel)
      .transactions.end({ group: 'g', ...half, ending: 'COMMITTED', isFromCheck: false }, () => undefined)
    await run.send('k', 'a')
    await run.test.clock.settle()
    assert.deepEqual(await run.bodies(), ['committed', 'a'])
    await run.test.close()
  })

  it('compares keys per topic, and per producer group if the message names it', async () => {
    const run = DedupRun.open()
    await run.send('k', 'a')
    await run.send('k', 'b', { topic: 'other' })
    await run.send('k', 'c', { properties: { PGROUP: 'g' } })
    await run.send('other', 'd')
    await run.send('k', 'e', { properties: { PGROUP: 'g' } })
    assert.deepEqual(await run.bodies(), ['a', 'c', 'd'])
    assert.deepEqual(await run.test.bodies('other'), ['b'])
    await run.test.close()
  })

  it('stores each copy that a client sends for a retry', async () => {
    const run = DedupRun.open()
    run.test.consume('g', ['orders'], 1)
    for (const topic of ['%RETRY%g', '%DLQ%g']) {
      run.test.topic(topic, 1)
      for (const body of ['first retry', 'second retry']) await run.send('k', body, { topic })
      assert.deepEqual(await run.test.bodies(topic), ['first retry', 'second retry'])
    }
    await run.test.close()
  })

  it('stores a message again after the window', async () => {
    const run = DedupRun.open()
    await run.send('k', 'a')
    await run.test.clock.advance(WINDOW_MS - 1)
    await run.send('k', 'b')
    await run.test.clock.advance(1)
    await run.send('k', 'c')
    await run.test.clock.advance(WINDOW_MS - 1)
    await run.send('k', 'd')
    assert.deepEqual(await run.bodies(), ['a', 'c'])
    await run.test.clock.advance(2 * WINDOW_MS)
    assert.equal(run.test.broker.dedup.count, 0)
    await run.test.close()
  })

  it('refuses a key on a whole batch, since all its messages would have the same one', async () => {
    const run = DedupRun.open()
    const { sender } = run.test.broker
    sender.properties.begin()
    sender.properties.addPair(DEDUP_KEY, 'k')
    sender.properties.storeAsShared()
    assert.throws(() => sender.checkBatchProperties(new IncomingMessage()), { kind: 'messageIllegal' })
    await run.test.close()
  })

  it('finds earlier messages after kill -9 and after a restart', async () => {
    let run = DedupRun.open()
    const first = await run.send('k0', 'm0')
    for (let i = 1; i < 5; i++) await run.send(`k${i}`, `m${i}`)
    for (const next of ['kill', 'stop', 'kill', 'wait', 'kill', 'stop'] as const) {
      if (next === 'wait') await run.test.clock.advance(10_000)
      else run = next === 'kill' ? run.killed() : await run.restarted()
      assert.deepEqual(await run.send('k0', 'again'), first, next)
      for (let i = 1; i < 5; i++) await run.send(`k${i}`, 'again')
    }
    assert.deepEqual(await run.bodies(), ['m0', 'm1', 'm2', 'm3', 'm4'])
    await run.test.close()
  })

  it('finds a key after a kill when no message was sent for a long time before', async () => {
    let run = DedupRun.open()
    await run.test.clock.advance(2 * WINDOW_MS)
    const first = await run.send('k', 'a')
    run = run.killed()
    assert.deepEqual(await run.send('k', 'b'), first)
    await run.test.close()
  })

  it('applies to delayed messages, before and after their delivery', async () => {
    let run = DedupRun.open()
    const delayed = { queueId: 1, properties: { DELAY: '2' } }
    const first = await run.send('k', 'a', delayed)
    assert.equal(first.queueId, 1)
    assert.deepEqual(await run.send('k', 'b', delayed), first)
    await run.test.clock.advance(6000)
    assert.deepEqual(await run.send('k', 'c', delayed), first)
    run = run.killed()
    assert.deepEqual(await run.send('k', 'd', delayed), first)
    assert.deepEqual(await run.bodies(), ['a'])
    await run.test.close()
  })

  it('applies to transactions: a half message is stored once', async () => {
    const run = DedupRun.open()
    const half = { properties: { TRAN_MSG: 'true', PGROUP: 'g' } }
    const first = await run.send('k', 'a', half)
    assert.deepEqual(await run.send('k', 'b', half), first)
    const { transactions } = run.test.broker.feature(rocketmqModel)
    transactions.end({ group: 'g', ...first, ending: 'COMMITTED', isFromCheck: false }, (error) =>
      assert.equal(error, undefined),
    )
    await run.test.clock.settle()
    assert.deepEqual(await run.bodies(), ['a'])
    assert.deepEqual(await run.test.bodies(SystemTopic.TRANS_HALF), ['a'])
    await run.test.close()
  })

  it('stores a message that was refused before', async () => {
    const run = DedupRun.open()
    const heal = run.disk.fail((op) => op.kind === 'write' && op.path.includes('commitlog'), 'ENOSPC')
    const results = [run.put('k', 'a'), run.put('k', 'b')]
    await run.test.clock.settle()
    assert.deepEqual(
      (await Promise.all(results)).map(({ outcome }) => outcome),
      ['notWritable', 'notWritable'],
    )
    heal()
    await run.test.clock.advance(5000)
    assert.equal((await run.send('k', 'c')).outcome, 'stored')
    assert.deepEqual(await run.bodies(), ['c'])
    await run.test.close()
  })

  it('deletes the oldest keys when there are more than dedupKeysMax [sweep]', async () => {
    const run = DedupRun.open({ dedupKeysMax: 1000 })
    for (let round = 0; round < 30; round++) {
      for (let i = 0; i < 100; i++) void run.put(`k${round * 100 + i}`, 'x')
      await run.test.clock.advance(2000)
    }
    assert.ok(run.test.broker.dedup.count <= 1100, `${run.test.broker.dedup.count} keys`)
    await run.send('k2999', 'again')
    assert.equal(run.test.broker.dedup.repeatedCount, 1)
    await run.test.close()
  })

  it('does nothing and writes no files when it is off', async () => {
    const run = DedupRun.open({ dedupWindowMs: 0 })
    await run.send('k', 'a')
    await run.send('k', 'b')
    await run.test.clock.advance(2 * WINDOW_MS)
    assert.deepEqual(await run.bodies(), ['a', 'b'])
    assert.deepEqual(run.disk.listSync('/store/ternmq/dedup'), [])
    await run.test.close()
  })

  it('reads the keys of a lost file from the log', async () => {
    let run = DedupRun.open()
    for (let i = 0; i < 6; i++) {
      await run.send(`k${i}`, `m${i}`)
      await run.test.clock.advance(WINDOW_MS / 8)
    }
    run = run.killed()
    const dir = '/store/ternmq/dedup'
    const names = run.disk.listSync(dir)
    assert.ok(names.length > 3, names.join())
    await run.test.close()
    run.disk.corrupt(`${dir}/${names[2]}`, 9, 0xff)
    run.disk.unlinkSync(`${dir}/${names[3]}`)
    run = await run.restarted()
    for (let i = 0; i < 6; i++) await run.send(`k${i}`, 'again')
    assert.deepEqual(await run.bodies(), ['m0', 'm1', 'm2', 'm3', 'm4', 'm5'])
    await run.test.close()
  })

  it('keeps all keys if a file is lost, and the next run stores nothing [sweep]', async () => {
    let run = DedupRun.open()
    for (const key of ['a', 'b', 'c']) {
      await run.send(key, key)
      run = await run.restarted()
    }
    const dir = '/store/ternmq/dedup'
    run.disk.unlinkSync(`${dir}/${run.disk.listSync(dir).sort().at(-2)}`)
    run = await run.killed().restarted()
    for (const key of ['a', 'b', 'c']) await run.send(key, 'again')
    assert.deepEqual(await run.bodies(), ['a', 'b', 'c'])
    await run.test.close()
  })

  it('agrees with a simple model in random sequences of sends, pauses and restarts [sweep]', async () => {
    const step = fc.oneof(
      { weight: 6, arbitrary: fc.record({ key: fc.nat(4), inTurn: fc.boolean() }) },
      { weight: 2, arbitrary: fc.record({ waitMs: fc.nat(WINDOW_MS) }) },
      { weight: 1, arbitrary: fc.constantFrom({ end: 'kill' as const }, { end: 'stop' as const }) },
    )
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
        let run = DedupRun.open()
        const sent = new SentKeys()
        for (const each of steps) {
          if ('key' in each) await sent.send(run, each.key, each.inTurn)
          else if ('waitMs' in each) await run.test.clock.advance(each.waitMs)
          else run = await run.ended(each.end)
        }
        await run.test.clock.settle()
        assert.equal((await run.bodies()).length, sent.storedCount)
      }),
      { numRuns: 80 },
    )
  })
})
