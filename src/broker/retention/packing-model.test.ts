import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { errnoOf } from '../../base/errors.ts'
import type { DiskOp } from '../../base/host/simulated/disk-faults.ts'
import { randomBelow } from '../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { rocketmqModel } from '../../modules/rocketmq/model/rocketmq-model.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { encodeBatch } from '../../protocol/message/message-batch.ts'
import { decodeMessages, hostBytes } from '../../protocol/message/message-codec.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { Outcome } from '../../store/test-kit/test-crash.ts'
import { testSettings } from '../test-kit/broker-fixture.ts'
import { deleteRecords, TestReclaim } from '../test-kit/test-reclaim.ts'
import { IncomingMessage } from '../topics/message/incoming-message.ts'

/** `PACKING_SEEDS=100 PACKING_STEPS=50 npm test -- packing-model` runs more. */
const FIRST_SEED = Number(process.env.PACKING_FIRST_SEED ?? 51)
const SEEDS = Number(process.env.PACKING_SEEDS ?? 1)
const STEPS = Number(process.env.PACKING_STEPS ?? 12)

const TOPIC = 'orders'
const QUEUE_DIR = `/store/consumequeue/${TOPIC}/0`
const INDEX_DIR = '/store/index'
const LOG_FILE_BYTES = 16_384

const tagOf = (offset: number): string => `tag${offset % 3}`
/** Neighbours share a key, so that few searches find all messages. */
const KEY_SPAN = 8
const keyOf = (offset: number): string => `key${Math.floor(offset / KEY_SPAN)}`
const range = (from: number, end: number): number[] => Array.from({ length: end - from }, (_, i) => from + i)
const changesEntries = ({ index, path }: DiskOp): boolean =>
  index >= 0 && (path.startsWith(QUEUE_DIR) || path.startsWith(INDEX_DIR))

/** The body of each message is its offset. */
function offsetsIn(records: Buffer): number[] {
  return decodeMessages(records).map(({ body, queueOffset, topic }) => {
    assert.equal(`${topic} ${body}`, `${TOPIC} ${queueOffset}`)
    return queueOffset
  })
}

/** A broker, and what its queue must contain. The bits of the seed turn on batches, disk errors and damage. */
class Model {
  readonly history: string[] = []
  readonly #seed: number
  readonly #random: SeededRandom
  readonly #packs: { queue: number; index: number }
  /** By queue offset. */
  readonly #storedMs: number[] = []
  readonly #failures: unknown[] = []
  #run: TestReclaim
  #start = 0
  #pending: Promise<unknown>[] = []
  /** Number of changes of queue and index files until one fails. */
  #untilError = 0
  /** Whether searches may miss messages until the next repair. */
  #isImpaired = false
  /** Memory can hide damage of the index from the scrubber, so it counts until a pass after a start. */
  #damage: 'none' | 'hidden' | 'visible' = 'none'

  constructor(seed: number, packs: { queue: number; index: number }) {
    this.#seed = seed
    this.#packs = packs
    this.#random = new SeededRandom(seed)
    this.#run = new TestReclaim({
      fileBytes: LOG_FILE_BYTES,
      readLimits: { ...testSettings().readLimits, hotDistanceBytes: this.#pick([0, 0, 2 ** 30]) },
      queueFileBytes: this.#pick([12_000, 40_000]),
      index: { slotCount: this.#pick([50, 50, 1500]), entryCount: this.#pick([900, 10_000]) },
    })
    const attributes = new Map([['queue.type', 'BatchCQ']])
    this.#run.test.broker.topics.put({
      ...topicConfig(TOPIC, { readQueueNums: 1, writeQueueNums: 1 }),
      attributes,
    })
    this.#run.topic('junk')
    this.#watch()
  }

  async play(): Promise<void> {
    const steps: Record<string, () => unknown> = {
      append: () => this.#append(this.#below(40)),
      wait: () => this.#run.clock.advance(this.#pick([30, 2100, 11_000])),
      clean: () => this.#clean(),
      'fill and clean': () => this.#fill().then(() => this.#clean()),
      crash: () => this.#crash(),
      verify: () => this.#verify(Math.max(this.#queue.logStart - KEY_SPAN, 0)),
    }
    if (this.#seed & 2) steps.error = () => this.#planError()
    if (this.#seed & 4) steps.damage = () => this.#spoil()
    await this.#fill()
    for (let i = 0; i < STEPS; i++) {
      const [name, step] = this.#pick(Object.entries(steps))
      this.history.push(name)
      if (this.#below(2) === 0) this.#inBackground(this.#probe())
      await step()
      assert.ifError(this.#failures[0])
    }
    await this.#verify(0)
  }

  get #queue(): ConsumeQueue {
    return this.#run.store.queues.existing(TOPIC, 0) ?? assert.fail('the queue is gone')
  }

  #below(count: number): number {
    return randomBelow(this.#random, count)
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#below(items.length)] ?? assert.fail()
  }

  #finish<Result>(work: Promise<Result>): Promise<Result> {
    return this.#run.clock.advanceUntilSettled(work, 600_000)
  }

  #inBackground(work: Promise<unknown>): void {
    const note = (error: unknown): void => {
      const isExpected =
        (this.#isImpaired && errnoOf(error)) || /could not sync the file names/.test(`${error}`)
      if (!isExpected) this.#failures.push(error)
    }
    this.#pending.push(work.catch(note))
  }

  #watch(): void {
    const { clock, disk } = this.#run
    disk.fail(
      (op) => changesEntries(op) && --this.#untilError === 0 && this.#note(op),
      this.#pick(['EIO', 'ENOSPC']),
    )
    disk.slowDown(
      ({ kind, path }) => {
        if (kind === 'rename' && path.includes('/packed')) {
          this.#packs[path.startsWith(INDEX_DIR) ? 'index' : 'queue']++
          this.history.push(`(${path})`)
        }
        return path.startsWith(QUEUE_DIR) || path.startsWith(INDEX_DIR)
      },
      () => new Promise<void>((resolve) => clock.after(this.#pick([0, 1, 3, 40]), resolve)),
    )
  }

  #note({ kind, path }: DiskOp): true {
    this.history.push(`(at ${kind} ${path})`)
    return true
  }

  async #append(recordCount: number): Promise<void> {
    const { clock, store, test } = this.#run
    for (let i = 0; i < recordCount; i++) {
      if (this.#below(20) === 0) await clock.advance(3)
      if (store.refusal !== undefined) break
      const first: number = this.#storedMs.length
      const offsets = range(first, first + (this.#seed & 1 ? this.#pick([1, 1, 1, 1, 1, 1, 2, 5]) : 1))
      assert.equal(store.queues.existing(TOPIC, 0)?.nextOffset ?? 0, first, 'the next offset')
      if (offsets.length > 1) this.#putBatch(offsets)
      else
        test.put({ topic: TOPIC, body: `${first}`, properties: { KEYS: keyOf(first), TAGS: tagOf(first) } })
      this.#storedMs.push(...offsets.map(() => store.nextStoreTimestampMs))
    }
    await clock.settle()
    await this.#finish(store.log.datasync())
  }

  #putBatch(offsets: readonly number[]): void {
    const { sender, topics } = this.#run.test.broker
    const { batches } = this.#run.test.broker.feature(rocketmqModel)
    const batch = new IncomingMessage()
    batch.topic = topics.require(TOPIC)
    batch.bornHost = hostBytes({ ip: '127.0.0.1', port: 40_000 })
    batch.body = encodeBatch(
      offsets.map((offset) => ({
        flag: 0,
        body: Buffer.from(`${offset}`),
        propertiesBytes: Buffer.from(`KEYS\u0001${keyOf(offset)}\u0002TAGS\u0001${tagOf(offset)}\u0002`),
      })),
    )
    sender.properties.begin()
    assert.equal(batches.send(batch, 0, batch.body.length, undefined), undefined)
  }

  /** Adds enough for a pack. Dead records make the log worth sorting, except for its last messages. */
  async #fill(): Promise<void> {
    const { clock, store, test } = this.#run
    await this.#append(210 + this.#below(60))
    this.#start = Math.max(this.#start, this.#storedMs.length - this.#below(150))
    test.broker.retained.starts.raise(TOPIC, new Map([[0, this.#start]]))
    for (let i = 0; i < 4 && store.refusal === undefined; i++)
      await test.send({ topic: 'junk', body: Buffer.alloc(LOG_FILE_BYTES * 0.45, 1) })
    deleteRecords(test, 'junk')
    await this.#append(this.#below(100))
    if (this.history.length === 0 || this.#below(3) === 0) await clock.advance(11_000)
  }

  async #clean(): Promise<void> {
    this.#inBackground(this.#run.store.deleteExpired())
    this.#inBackground(this.#probe())
    await this.#run.clock.advance(this.#pick([0, 50, 200, 1000]))
  }

  /** Crashes before one of the next changes of a queue or index file, or after a while. */
  async #crash(): Promise<void> {
    const run = this.#run
    const outcome = this.#pick<Outcome>(['kill', 'lost', `torn ${this.#below(1000)}`])
    const images: (() => TestReclaim)[] = []
    let left = this.#below(20)
    this.history.push(`(${outcome})`)
    run.disk.fail((op) => {
      if (changesEntries(op) && left-- === 0 && this.#note(op)) images.push(run.imageAfter(outcome))
      return false
    }, 'EIO')
    await run.clock.advanceUntil(() => images.length > 0, this.#pick([1, 500, 11_000]))
    await run.clock.settle()
    this.#run = (images[0] ?? run.imageAfter(outcome))()
    this.#pending = []
    if (this.#damage === 'hidden') this.#damage = 'visible'
    this.#watch()
  }

  #planError(): void {
    this.#untilError = 1 + this.#below(20)
    this.#isImpaired = true
  }

  #spoil(): void {
    const { disk } = this.#run
    const dir = this.#pick([QUEUE_DIR, INDEX_DIR])
    const names = disk.listSync(dir).filter((name) => /^\d+$/.test(name))
    if (names.length === 0 || this.#damage !== 'none') return
    const path = `${dir}/${this.#pick(names)}`
    const content = Buffer.alloc(this.#run.bytesIn(path))
    const file = disk.openSync(path, 'read')
    if (!range(0, Math.ceil(content.length / 4096)).some((page) => disk.isLostSync(path, page * 4096)))
      file.readSync(content, 0)
    file.closeSync()
    const usedBytes = content.findLastIndex((byte) => byte !== 0) + 1
    const at = this.#pick([
      this.#below(60),
      this.#below(usedBytes),
      Math.max(usedBytes - this.#below(60), 1) - 1,
    ])
    const bit = this.#below(4) === 0 ? undefined : 1 << this.#below(8)
    if (bit === undefined) disk.lose(path, at)
    else disk.corrupt(path, at, bit)
    this.history.push(`(${path} at ${at} of ${usedBytes}: ${bit ?? 'page'})`)
    this.#damage = dir === INDEX_DIR ? 'hidden' : 'visible'
    this.#isImpaired = true
  }

  /** Reads and searches while other steps run. */
  async #probe(): Promise<void> {
    for (let i = 0; i < 2; i++) {
      const end = this.#queue.maxOffset
      const from = Math.max(end - 1 - this.#below(200), 0)
      await this.#check(from, Math.min(from + KEY_SPAN, end), () => this.#isImpaired)
    }
  }

  async #verify(from: number): Promise<void> {
    const { clock, store } = this.#run
    this.#untilError = 0
    await this.#finish(Promise.all(this.#pending.splice(0)))
    if (this.#isImpaired) await clock.advance(11_000)
    if (this.#damage !== 'none') await this.#finish(store.scrubber.runPass())
    await clock.advanceUntil(() => store.index?.failure === undefined, 60_000)
    if (this.#damage === 'visible') this.#damage = 'none'
    this.#isImpaired = this.#damage !== 'none'
    assert.equal(this.#queue.maxOffset, this.#storedMs.length, 'the end of the queue')
    await this.#finish(this.#check(Math.max(from, this.#start), this.#storedMs.length, () => false))
    assert.ifError(this.#failures[0])
  }

  async #check(from: number, end: number, mayMiss: () => boolean): Promise<void> {
    const { store, test } = this.#run
    const all = range(from, end)
    const expect = (way: string, found: number[], isWanted: (offset: number) => boolean): void => {
      const kept = (offsets: number[]): string =>
        offsets.filter((at) => at >= Math.max(from, this.#start) && at < end && isWanted(at)).join()
      if (way === 'offset' || !mayMiss())
        assert.equal(kept(found), kept(all), `by ${way}: ${kept(found)}, not ${kept(all)}`)
    }
    const byKey = async (key: string): Promise<void> => {
      const query = { topic: TOPIC, key, countMax: 64, isUniqueKey: false, beginMs: 0, endMs: 2 ** 50 }
      const found = offsetsIn(Buffer.concat(await test.broker.messages.byKey(query)))
      assert.ok(found.every((at) => keyOf(at) === key))
      expect(key, found, (at) => keyOf(at) === key)
    }
    const byTime = async (ms: number): Promise<void> => {
      const found = await store.search.offsetByTime(this.#queue, ms, 'LOWER')
      const first = this.#storedMs.indexOf(ms)
      if (first >= this.#start && !mayMiss()) assert.equal(found, first, `by time: ${found}, not ${first}`)
    }
    this.#queue.release()
    await Promise.all([
      ...Array.from(new Set(all.map(keyOf)), byKey),
      ...Array.from(new Set(this.#storedMs.slice(from, end)), byTime),
      ...range(0, 3)
        .map(tagOf)
        .map(async (tag) => expect(tag, await this.#read(from, end, tag), (at) => tagOf(at) === tag)),
      this.#read(from, end).then((found) => expect('offset', found, () => true)),
    ])
  }

  async #read(from: number, end: number, tag?: string): Promise<number[]> {
    const { reader } = this.#run.store
    const queue = this.#queue
    const filter = tag === undefined ? undefined : { mayMatch: (code: number) => code === javaHashCode(tag) }
    const found: number[] = []
    for (let [queueOffset, readCount] = [from, 0]; queueOffset < end; readCount++) {
      assert.ok(readCount < 1000, `the reader is stuck at ${queueOffset}`)
      const status = reader.read(queue, { queueOffset, countMax: end - from, bytesMax: 1e6, filter })
      const records = Buffer.alloc(reader.slices.bytes)
      reader.slices.copyTo(records, 0)
      found.push(...offsetsIn(records))
      queueOffset = reader.nextBeginOffset
      if (status === 'loading') await reader.load()
    }
    return found
  }
}

describe('queue and index files that are packed amid appends, reads, crashes, disk errors and damage', () => {
  const packs = { queue: 0, index: 0 }
  for (const seed of range(FIRST_SEED, FIRST_SEED + SEEDS)) {
    it(`find each kept message with seed ${seed}`, async () => {
      const model = new Model(seed, packs)
      await model.play().catch((cause: unknown) => {
        throw new Error(`${cause}\nafter ${model.history.join(', ')}`, { cause })
      })
    })
  }

  it('were packed at least once per seed on average', (t) => {
    t.diagnostic(JSON.stringify(packs))
    assert.ok(packs.queue >= SEEDS && packs.index >= SEEDS)
  })
})
