import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile } from '../../base/atomic-file.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { RANGE_SECONDS, TREND_RANGES, type TrendStep } from '../../protocol/body/trends.ts'
import { PastAlerts } from './past-alerts.ts'
import { type Point, Series } from './series.ts'
import { TrendFile } from './trend-file.ts'
import { TrendRecorder } from './trend-recorder.ts'
import { keyOf, type SampleValues, TrendStore } from './trend-store.ts'

const START = 1_800_000_000
const MIB = 1024 * 1024
const IDLE = { inCount: 0, outCount: 0, lag: 0, bytes: undefined }
const ALERT = {
  kind: 'disk',
  subject: 'a',
  severity: 'warning',
  finding: '',
  command: '',
  sinceMs: 5,
  isSent: false,
} as const

const topic = (name: string) => ({ kind: 'topic', name }) as const
const total = (steps: readonly TrendStep[], field: 'inCount' | 'outCount' | 'ledMs') =>
  steps.reduce((sum, step) => sum + step[field], 0)

function sample(book: TrendStore, at: number, topics: Record<string, Partial<SampleValues>>, work = 0): void {
  Array.from(book.begin(at))
  for (const [name, figures] of Object.entries(topics))
    book.addValues(keyOf(topic(name)), { ...IDLE, ...figures })
  Array.from(
    book.finish({ spanMs: 10_000, isLeading: true, hasQueues: true, diskUsedBytes: 1, diskBytes: 2, work }),
  )
}

function manyTopics(count: number, figures: Partial<SampleValues>): Record<string, Partial<SampleValues>> {
  return Object.fromEntries(Array.from({ length: count }, (_, index) => [`t${index}`, figures]))
}

describe('a sample of many series', () => {
  it('drops those of deleted subjects in steps', () => {
    const book = new TrendStore(16 * MIB)
    sample(book, START, manyTopics(1600, { inCount: 1 }))
    Array.from(book.begin(START + 10))
    const facts = {
      spanMs: 10_000,
      isLeading: true,
      hasQueues: true,
      diskUsedBytes: 1,
      diskBytes: 2,
      work: 0,
    }
    assert.ok(Array.from(book.finish(facts)).length >= 100)
    assert.equal(total(book.read(topic('t1599'), TREND_RANGES[0], START + 10).steps, 'inCount'), 0)
  })
})

describe('the series of a queue', () => {
  it('survives the samples of a leader that still loads its queues', () => {
    const [book, key] = [new TrendStore(1e6), keyOf({ kind: 'queue', vhost: '/', name: 'q' })]
    const kept = [true, false, true].map((hasQueues, index) => {
      Array.from(book.begin(START + 10 * index))
      if (index === 0) book.addValues(key, { ...IDLE, lag: 5 })
      Array.from(
        book.finish({ spanMs: 10_000, isLeading: true, hasQueues, diskUsedBytes: 1, diskBytes: 2, work: 0 }),
      )
      return book.all.has(key)
    })
    assert.deepEqual(kept, [true, true, false])
  })
})

describe('a series', () => {
  it('returns its points, and of a cut encoding the whole ones', () => {
    const random = new SeededRandom(1)
    const amount = () => Math.floor(2 ** (random.u32() % 51))
    const points = Array.from({ length: 40 }, (_, index): Point => {
      const lag = amount()
      return {
        at: START + index,
        inCount: amount(),
        outCount: amount(),
        lag,
        lagMax: lag + amount(),
        bytes: amount(),
      }
    })
    const series = new Series()
    series.replace(points)
    assert.deepEqual(series.points(), points)
    for (let end = 0; end < series.encoded.length; end++) {
      const read = Series.decode(series.encoded.subarray(0, end)).points()
      assert.deepEqual(read, points.slice(0, Math.min(read.length, 39)))
    }
  })
})

describe('the book of trends', () => {
  it('keeps rates and peaks in each range for 8 days, in bounded memory', () => {
    const book = new TrendStore(MIB)
    const end = START + 8 * 86_400
    for (let at = START + 10; at <= end; at += end - at <= 3700 ? 10 : 100)
      sample(book, at, { busy: { inCount: 50, lag: at === START + 300_010 ? 999 : 7 }, idle: {} })
    for (const range of TREND_RANGES) {
      const { stepSeconds, steps } = book.read(topic('busy'), range, end)
      assert.equal(steps.length, RANGE_SECONDS[range] / stepSeconds, range)
      assert.ok(
        steps.every(({ inCount, lag, ledMs }) => inCount * 200 === ledMs && lag === 7),
        range,
      )
      assert.equal(Math.max(...steps.map(({ lagMax }) => lagMax)), range === '7d' ? 999 : 7)
    }
    assert.equal(book.all.has(keyOf(topic('idle'))), false)
    assert.ok(book.sizeBytes < 16_000, String(book.sizeBytes))
  })

  it('shows a lag that stands still without storing it again, and no step in which it did not run', () => {
    const book = new TrendStore(MIB)
    for (const at of [10, 20, 50]) sample(book, START + at, { a: { lag: 3, bytes: 100 } })
    const { steps } = book.read(topic('a'), '15m', START + 50)
    assert.deepEqual(
      steps.map(({ bytes, diskBytes, end, lag }) => [end - START, lag, bytes, diskBytes]),
      [10, 20, 50].map((at) => [at, 3, 100, undefined]),
    )
    assert.equal(book.all.get(keyOf(topic('a')))?.points().length, 1)
  })

  it('takes longer steps beyond its budget, and then leaves out new subjects', () => {
    const book = new TrendStore(100_000)
    for (let at = 60; at <= 1800; at += 60) sample(book, START + at, manyTopics(400, { inCount: 1 }))
    assert.equal(book.sampleSeconds, 60)
    assert.ok(book.sizeBytes <= 105_000)
    assert.equal(total(book.read(topic('t0'), '1h', START + 1800).steps, 'inCount'), 30)
    assert.equal(book.read(topic('t399'), '1h', START + 1800).isLeftOut, true)
  })

  it('samples less often while there is much to read, and for 7 days after that', () => {
    const book = new TrendStore(MIB)
    sample(book, START, {}, 60_000)
    sample(book, START + 6 * 86_400, {})
    assert.equal(book.sampleSeconds, 30)
    sample(book, START + 8 * 86_400, {})
    assert.equal(book.sampleSeconds, 10)
  })

  it('forgets deleted subjects, and the future after the clock was set back', () => {
    const book = new TrendStore(MIB)
    for (const at of [10, 500]) sample(book, START + at, { a: { inCount: at }, b: { lag: 1 } })
    sample(book, START + 20, { a: { inCount: 20 } })
    const counts = book.read(topic('a'), '15m', START + 600).steps.map(({ inCount }) => inCount)
    assert.deepEqual(counts, [10, 20])
    assert.equal(book.all.has(keyOf(topic('b'))), false)
  })
})

describe('the file of trends', () => {
  const PATH = '/history/figures'

  function fileOn(disk: FaultyDisk) {
    const [book, alerts] = [new TrendStore(20 * MIB), new PastAlerts()]
    const slices = new WorkSlices(new VirtualClock(0), Number.POSITIVE_INFINITY)
    return { book, alerts, file: new TrendFile({ disk, dir: '/history', slices, book, alerts }) }
  }

  it('loses only the damaged block, and keeps the previous file on a full disk [sweep]', async () => {
    const clock = new VirtualClock(0)
    const disk = new FaultyDisk({ clock })
    const run = <Value>(work: Promise<Value>) => clock.advanceUntilSettled(work, 60_000)
    const saved = fileOn(disk)
    sample(saved.book, START, manyTopics(8000, { inCount: 1 }))
    saved.alerts.recordOpenAlerts([ALERT], 10)
    saved.alerts.recordOpenAlerts([], 20)
    await run(saved.file.save())
    const content = readFile(disk, PATH) as Buffer
    disk.capacityBytes = 1
    await assert.rejects(run(saved.file.save()))
    disk.capacityBytes = undefined
    assert.deepEqual(disk.listSync('/history'), ['figures'])

    const whole = fileOn(disk)
    assert.equal(await run(whole.file.load()), 0)
    assert.deepEqual(whole.book.read(topic('t7'), '1h', START), saved.book.read(topic('t7'), '1h', START))
    assert.equal(whole.alerts.all[0]?.endedMs, 20)
    for (const position of [0, 9, 20, 70_000, content.length - 1]) {
      disk.corrupt(PATH, position, 0xff)
      const damaged = fileOn(disk)
      assert.ok((await run(damaged.file.load())) > 0)
      assert.ok(damaged.book.all.size > 4000, `at ${position}`)
      disk.corrupt(PATH, position, 0xff)
    }
  })
})

describe('the trends of a broker', () => {
  it('have the counts, lag and size of topics and groups, also after a restart', async () => {
    const fixture = ModuleFixture.open()
    const { broker, clock, host } = fixture
    const config = { historyBytesMax: MIB, storePathRootDir: '/trends' }
    const start = () => new TrendRecorder({ ...host, config, broker: () => broker }, clock.monoMs())
    const run = (work: Promise<void>) => clock.advanceUntilSettled(work, 1000)
    const first = start()
    fixture.topic('orders', 1)
    for (let count = 0; count < 5; count++) await fixture.send({ topic: 'orders', queueId: 0 })
    await run(first.sample())
    fixture.pull('billing', 'orders', 0, 2)
    broker.offsets.of('billing', 'orders').commit(0, 2)
    await fixture.send({ topic: 'orders', queueId: 0 })
    await clock.advance(10_000)
    await run(first.sample())
    await run(first.save())
    const second = start()
    await run(second.load())
    for (const subject of [
      topic('orders'),
      { kind: 'group', name: 'billing' },
      { kind: 'broker' },
    ] as const) {
      const { steps } = second.trendStore.read(subject, '15m', second.trendStore.state.sampledAt)
      assert.deepEqual(
        [total(steps, 'inCount'), total(steps, 'outCount'), steps.at(-1)?.lag],
        [subject.kind === 'group' ? 1 : 6, 3, 4],
      )
      assert.equal((steps.at(-1)?.bytes ?? 0) > 0, subject.kind !== 'group')
    }
    await fixture.close()
  })
})
