import assert from 'node:assert/strict'
import { errnoOf, MqError } from '#ternmq/base/errors.ts'
import type { DiskOp } from '#ternmq/base/host/simulated/disk-faults.ts'
import { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { PowerLossOutcome } from '#ternmq/base/host/simulated/unsynced-changes.ts'
import type { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { type Logger, PAGE_BYTES, type Random } from '#ternmq/base/host.ts'
import { POSITIONS_FILE, usablePositions } from '#ternmq/store/recovery/recovery-positions.ts'
import type { StoreSettings } from '#ternmq/store/store-settings.ts'
import { keyOffsets } from '#ternmq/store/test-kit/test-history.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '#ternmq/store/test-kit/test-store.ts'
import { noteNewPath } from '../declared-files.ts'
import { draw } from '../draw.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import type { Tally } from '../tally.ts'
import type { Trail } from '../trail.ts'
import { type Loss, noLoss, type Queue, StoreLedger } from './store-ledger.ts'

const CAPACITY_BYTES = 64 * 1024 * 1024
const FLUSH_INTERVAL_MS = 500
const HOUR_MS = 3_600_000
/** Time between the end of a process and the start of the next one. */
const START_MS = 1000
const LOG_DIRS = { writable: ['/store/commitlog', '/disk2/commitlog'], readOnly: [] }
/** Offset of the body in a record. */
const BODY_AT = 88
const STEPS_PER_LOST_PAGE = 40
/** Index of an operation that never happens. */
const NEVER = Number.MAX_SAFE_INTEGER

const queues: readonly Queue[] = ['Orders', 'Pay', 'Gone'].flatMap((topic) =>
  [0, 1].map((queueId) => ({ topic, queueId })),
)

/** Work during which faults happen, with weights. */
const works = {
  append: 10,
  large: 1,
  batch: 2,
  read: 3,
  wait: 4,
  expire: 1,
  deleteTopic: 0.5,
} as const satisfies Record<string, number>

type Work = keyof typeof works

/** Faults, with weights. */
const events = {
  none: 18,
  kill: 1,
  crashSoon: 2,
  powerLoss: 1,
  restart: 0.7,
  failedSync: 1,
  fullDisk: 0.6,
  shortWrite: 0.6,
  failedWrite: 0.4,
  wallJump: 0.7,
  damage: 0.5,
} as const satisfies Record<string, number>

type Event = keyof typeof events

/**
 * How a process crashes: it is killed, or the machine loses power, with this effect on data that is
 * not durable.
 */
type Crash = 'kill' | PowerLossOutcome

/** Names the part of the disk that an operation changes. */
export function placeOf({ kind, path }: Pick<DiskOp, 'kind' | 'path'>): string {
  const [, part = path] = path.match(/\/store\/(?:ternmq\/)?([a-z-]+)/i) ?? []
  return `${kind} ${part}`
}

/**
 * Simulates a store across several processes. The faults and the load are derived from a seed.
 * Checks the invariants (`I1` etc. in the messages).
 */
export class StoreSchedule {
  readonly #random: SeededRandom
  /** An independent random stream, so that lost pages do not change the other random numbers. */
  readonly #pageRandom: Random
  readonly #trail: Trail
  readonly #tally: Tally
  readonly #settings: StoreSettings
  readonly #log: Logger
  readonly #ledger = new StoreLedger()
  #disk: FaultyDisk
  #test: TestStore
  #count = 0
  /** Simulated time during which no process ran. */
  #skippedMs = 0
  /** Uptime of the earlier processes. */
  #earlierUptimeMs = 0
  #lastOpMs = 0
  /** Since this time, disk errors prevent the end of the log from being durable. */
  #notDurableFromMs: number | undefined
  #wasWriteShort = false
  #powerLosses = 0
  #ends: (() => void)[] = []
  #work: Work | 'start' = 'start'

  constructor(seed: number, { trail, tally, log }: Notes) {
    this.#log = log
    this.#random = new SeededRandom(`store ${seed}`)
    this.#trail = trail
    this.#tally = tally
    this.#pageRandom = this.#random.fork('lost pages')
    const random = this.#random.fork('settings')
    this.#settings = testSettings({
      flushDiskType: randomBelow(random, 2) === 0 ? 'SYNC_FLUSH' : 'ASYNC_FLUSH',
      commitLogFileBytes: 4096 << randomBelow(random, 3),
      consumeQueueFileBytes: 20 * (4 + randomBelow(random, 20)),
      appendsCrc: randomBelow(random, 2) === 0,
      syncWriteBytesMax: 2048 << randomBelow(random, 4),
      tailBytesMax: 16_384 << randomBelow(random, 4),
      cacheBytesMax: (1 + randomBelow(random, 8)) * 128 * 1024,
      handlesMax: 4 + randomBelow(random, 12),
      index: { slotCount: 10, entryCount: 16 + randomBelow(random, 30) },
      retention: { ...testSettings().retention, isCleanForciblyEnabled: false },
      // one in four schedules has the log in two directories
      ...(randomBelow(this.#random.fork('folders'), 4) === 0 && { commitLogDirs: LOG_DIRS }),
    })
    const clock = new SimulationClock(TEST_START_MS)
    this.#disk = new FaultyDisk({
      clock: { nowMs: () => this.#clock.nowMs() },
      capacityBytes: CAPACITY_BYTES,
      onNewPath: noteNewPath,
    })
    this.#test = this.#process(clock)
  }

  /** @throws AssertionError if an invariant is violated */
  async run(): Promise<void> {
    await this.#runUntilCrash(() => this.#test.store.open())
    const steps = 8 + randomBelow(this.#random, 18)
    for (let step = 0; step < steps; step++) await this.#step()
    await this.#finish()
  }

  get #clock(): VirtualClock {
    return this.#test.host.clock
  }

  get #uptimeMs(): number {
    return this.#earlierUptimeMs + this.#clock.monoMs()
  }

  /** Simulated time. */
  get #nowMs(): number {
    return this.#uptimeMs + this.#skippedMs
  }

  get #isSync(): boolean {
    return this.#settings.flushDiskType === 'SYNC_FLUSH'
  }

  #process(clock: VirtualClock): TestStore {
    this.#watch(this.#disk)
    const nowMs = this.#earlierUptimeMs + clock.monoMs() + this.#skippedMs
    this.#ledger.processStarts(clock.nowMs() - TEST_START_MS - nowMs, nowMs)
    const host = { ...testHost(this.#disk, clock, this.#log), bootId: String(this.#powerLosses) }
    return new TestStore(host, this.#settings)
  }

  /** Records every operation, without causing faults. */
  #watch(disk: FaultyDisk): void {
    disk.fail((op) => {
      if (op.index < 0) return false
      this.#lastOpMs = this.#uptimeMs
      this.#trail.note(op.kind)
      this.#trail.note(op.path)
      this.#trail.count(op.sizeBytes)
      this.#log.debug({ index: op.index, bytes: op.sizeBytes }, `${op.kind} ${op.path}`)
      return false
    }, 'EIO')
  }

  async #step(): Promise<void> {
    const event = draw(this.#random, events)
    const work = draw(this.#random, works)
    this.#work = work
    this.#trail.note(`${event} ${work}`)
    this.#log.debug({}, `NEXT: ${event} during ${work}`)
    this.#begin(event)
    if (randomBelow(this.#pageRandom, STEPS_PER_LOST_PAGE) === 0) this.#losePage()
    if (await this.#runUntilCrash(() => this.#do(work))) {
      if (event === 'kill') await this.#crash('kill')
      if (event === 'powerLoss') await this.#crash(this.#powerLoss())
      if (event === 'restart') await this.#restart()
    }
    if (randomBelow(this.#random, 3) > 0) this.#endFaults()
    this.#noteRecovery()
    this.#checkMemory()
  }

  /**
   * Runs an action during which the process may crash. In that case the next process is started.
   * @returns whether the process still runs
   */
  async #runUntilCrash(action: () => unknown): Promise<boolean> {
    try {
      await action()
    } catch (error) {
      if (!this.#disk.hasCrashed) throw error
    }
    if (!this.#disk.hasCrashed) return true
    await this.#crash(this.#randomCrash())
    return false
  }

  #randomCrash(): Crash {
    return randomBelow(this.#random, 2) === 0 ? 'kill' : this.#powerLoss()
  }

  #powerLoss(): PowerLossOutcome {
    return randomBelow(this.#random, 4) === 0 ? 'lost' : randomBelow(this.#random, 8) === 0 ? 'kept' : 'torn'
  }

  #begin(event: Event): void {
    const { kind, when } = this.#target()
    switch (event) {
      case 'crashSoon':
        this.#crashWithin(12)
        break
      case 'failedSync':
        this.#failSome('failedSync', (op) => op.kind === 'datasync' && when(op), 'EIO')
        break
      case 'failedWrite':
        this.#failSome('failedWrite', (op) => op.kind === kind && when(op), 'EIO')
        break
      case 'shortWrite': {
        const keepBytes = randomBelow(this.#random, 400)
        let left = 1
        this.#wasWriteShort = true
        this.#ends.push(
          this.#disk.shorten(
            (op) => op.kind === 'write' && when(op) && left-- > 0 && this.#struck('shortWrite', op),
            keepBytes,
          ),
        )
        break
      }
      case 'fullDisk': {
        const { totalBytes, freeBytes } = this.#disk.space('/store')
        this.#disk.capacityBytes = totalBytes - freeBytes + randomBelow(this.#random, 12) * 4096
        this.#tally.add(`fullDisk in ${this.#work}`)
        this.#ends.push(() => {
          this.#disk.capacityBytes = CAPACITY_BYTES
        })
        break
      }
      case 'wallJump':
        this.#clock.setWallMs(
          this.#clock.nowMs() +
            (randomBelow(this.#random, 2) === 0 ? -HOUR_MS : randomBelow(this.#random, 400) * 24 * HOUR_MS),
        )
        this.#tally.add(`wallJump in ${this.#work}`)
        break
      case 'damage':
        this.#damage()
        break
    }
  }

  /**
   * Flips a bit of a message. Without a CRC of the whole record, only a bit of the body, which
   * always has a CRC.
   */
  #damage(): void {
    const { sent } = this.#ledger
    const message = sent[randomBelow(this.#random, sent.length)]
    const { files } = this.#test.store.log
    const isStored = message?.outcome === 'stored' || message?.outcome === 'found'
    if (!message || !isStored || !files.has(message.physicalOffset) || this.#ledger.damaged.has(message))
      return
    const bodyBytes = Buffer.byteLength(message.body)
    const [from, end] = this.#settings.appendsCrc ? [0, BODY_AT + bodyBytes] : [BODY_AT, BODY_AT + bodyBytes]
    const at = message.physicalOffset + from + randomBelow(this.#random, end - from)
    const start = files.startOf(at)
    this.#disk.corrupt(files.pathOf(start), at - start, 1 << randomBelow(this.#random, 8))
    this.#ledger.damage(message)
    this.#log.debug({ at, ...message }, 'DAMAGE')
    this.#tally.add(`damage in ${this.#work}`)
  }

  #losePage(): void {
    const place = queues[randomBelow(this.#pageRandom, queues.length)]
    const { log, queues: table } = this.#test.store
    const isOfLog = randomBelow(this.#pageRandom, 2) === 0
    const files = isOfLog || !place ? log.files : table.existing(place.topic, place.queueId)?.files
    if (!files || files.isEmpty) return
    // queue files are shorter than a page in this test
    const pages = isOfLog ? this.#oldPages() : files.starts
    const at = pages[randomBelow(this.#pageRandom, Math.max(pages.length, 1))]
    if (at === undefined) return
    const start = files.startOf(at)
    if (!this.#disk.lose(files.pathOf(start), at - start)) return
    if (isOfLog) this.#ledger.damageBetween(at, at + PAGE_BYTES)
    else if (place) this.#ledger.damageQueue(place)
    this.#log.debug({ path: files.pathOf(start), position: at - start }, 'LOST PAGE')
    this.#tally.add(`lostPage of ${isOfLog ? 'the log' : 'a queue'} in ${this.#work}`)
  }

  /**
   * Pages of the log before the last checkpoint. After a power loss, a lost page after it looks
   * like a write that was not completed.
   */
  #oldPages(): number[] {
    const { files } = this.#test.store.log
    const positions = usablePositions(POSITIONS_FILE.in(this.#disk, '/store'), this.#log)
    const count = Math.floor(((positions?.dispatched ?? 0) - files.firstOffset) / PAGE_BYTES)
    return Array.from({ length: Math.max(count, 0) }, (_, page) => files.firstOffset + page * PAGE_BYTES)
  }

  /** Crashes the process in one of the next calls that change the disk. */
  #crashWithin(opCount: number): void {
    this.#disk.crashAt(
      this.#disk.opCount + randomBelow(this.#random, opCount),
      randomBelow(this.#random, 3) / 2,
    )
  }

  /** Selects the files that a fault affects, mostly those of the log. */
  #target(): { kind: 'write' | 'create'; when: (op: DiskOp) => boolean } {
    const part =
      ['/commitlog/', '/commitlog/', '/consumequeue/', '/index/', '/store/'][randomBelow(this.#random, 5)] ??
      ''
    return {
      kind: randomBelow(this.#random, 3) === 0 ? 'create' : 'write',
      when: ({ path }) => path.includes(part),
    }
  }

  #failSome(name: string, when: (op: DiskOp) => boolean, errno: string): void {
    let left = 1 + randomBelow(this.#random, 3)
    this.#ends.push(this.#disk.fail((op) => when(op) && left-- > 0 && this.#struck(name, op), errno))
  }

  #struck(fault: string, op: DiskOp): true {
    this.#tally.add(`${fault} in ${placeOf(op)}`)
    this.#trail.note(fault)
    if (op.kind === 'datasync' && op.path.includes('/commitlog/')) this.#notDurableFromMs ??= this.#uptimeMs
    return true
  }

  #endFaults(): void {
    for (const end of this.#ends.splice(0)) end()
  }

  /** When the log is durable up to its end again, the usual guarantees apply. */
  #noteRecovery(): void {
    const { log } = this.#test.store
    if (this.#notDurableFromMs !== undefined && log.durableEnd >= log.writtenEnd)
      this.#notDurableFromMs = undefined
  }

  /** I13: memory exceeds its limit only for data that is not yet on the device. */
  #checkMemory(): void {
    const { durableEnd, end, tail } = this.#test.store.log
    const { tailBytesMax } = this.#settings
    if (durableEnd < end) return
    assert(
      tail.bytes <= tailBytesMax,
      `I13: ${tail.bytes} bytes of the log are in memory, the limit is ${tailBytesMax}`,
    )
  }

  async #do(work: Work): Promise<void> {
    switch (work) {
      case 'append':
        for (let left = 1 + randomBelow(this.#random, 6); left > 0; left--)
          this.#append(randomBelow(this.#random, 300))
        await this.#clock.settle()
        break
      case 'large':
        for (let left = 4; left > 0; left--) this.#append(1500 + randomBelow(this.#random, 1000))
        await this.#clock.settle()
        break
      case 'batch':
        await this.#batch()
        break
      case 'read': {
        const queue = queues[randomBelow(this.#random, queues.length)]
        if (queue)
          await this.#ledger.checkRead(this.#test, queue, randomBelow(this.#random, 12), this.#isSync)
        break
      }
      case 'wait':
        await this.#clock.advance(
          randomBelow(this.#random, randomBelow(this.#random, 2) === 0 ? 1500 : 15_000),
        )
        break
      case 'expire':
        await this.#expire()
        break
      case 'deleteTopic':
        this.#ledger.deletedTopic = 'Gone'
        this.#deleteTopic()
        break
    }
  }

  #deleteTopic(): void {
    try {
      this.#test.store.deleteTopic('Gone')
    } catch (error) {
      // the topic may be partly deleted: its messages are not checked until the next start
      if (this.#disk.hasCrashed) throw error
      return
    }
    this.#ledger.deletedTopic = undefined
    this.#ledger.forgetTopic('Gone')
  }

  async #expire(): Promise<void> {
    // skips the time without running timers, as the store cannot flush during a pause
    this.#clock.pass(73 * HOUR_MS)
    this.#earlierUptimeMs -= 73 * HOUR_MS
    this.#skippedMs += 73 * HOUR_MS
    try {
      await this.#test.store.deleteExpired()
    } catch (error) {
      // files are not deleted if this cannot be recorded
      if (errnoOf(error) !== 'EIO') throw error
    }
    this.#ledger.checkExpired(this.#test.store.log.minOffset, this.#nowMs)
  }

  async #batch(): Promise<void> {
    try {
      this.#test.store.reserve(4 * 400)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      return
    }
    const before = this.#ledger.sent.length
    const queue = queues[randomBelow(this.#random, queues.length)]
    for (let left = 4; left > 0; left--) this.#append(randomBelow(this.#random, 100), queue)
    await this.#clock.settle()
    const files = this.#ledger.sent
      .slice(before)
      .map(({ physicalOffset }) => physicalOffset)
      .filter((offset) => offset >= 0)
    const { commitLogFileBytes } = this.#settings
    assert(
      new Set(files.map((offset) => Math.floor(offset / commitLogFileBytes))).size <= 1,
      'a batch is in one file',
    )
  }

  #append(bodyBytes: number, queue = queues[randomBelow(this.#random, queues.length)]): void {
    if (!queue) return
    const number = this.#count++
    const key = `key${number % 7}`
    const waits = randomBelow(this.#random, 6) > 0
    const sent = this.#ledger.add({
      ...queue,
      body: `${number} `.padEnd(bodyBytes, String(number)),
      key,
      waits,
      sentMs: this.#nowMs,
    })
    const test = this.#test
    const disk = this.#disk
    const properties = { KEYS: key, TAGS: `tag${number % 3}` }
    try {
      test.append({ ...queue, body: sent.body, properties, waitsForDisk: waits }, (answer) => {
        if (disk.hasCrashed) return // ignore results of a dead process
        assert.equal(sent.outcome, undefined, `I12: ${number} has two results`)
        Object.assign(sent, answer, { respondedMs: this.#uptimeMs })
        this.#trail.note(`${number} ${answer.outcome}`)
        this.#tally.add(`result ${answer.outcome}`)
      })
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      // a refusal is a result too
      this.#ledger.remove(sent)
      this.#tally.add('result refused')
      this.#trail.note('refused')
    }
  }

  async #restart(): Promise<void> {
    this.#tally.add(`restart after ${this.#work}`)
    const closing = this.#test.store.close()
    if (!(await this.#runUntilCrash(() => this.#clock.advanceUntilSettled(closing, 60_000)))) return
    this.#endFaults()
    this.#test = this.#process(this.#clock)
    await this.#runUntilCrash(async () => {
      this.#test.store.open()
      await this.#ledger.checkStart(this.#test, queues, noLoss)
    })
  }

  /** Crashes the process or the machine, and starts the next process, which may also crash. */
  async #crash(how: Crash): Promise<void> {
    const diedMs = this.#disk.hasCrashed ? this.#lastOpMs : this.#uptimeMs
    const fromMs = (this.#notDurableFromMs ?? diedMs) - FLUSH_INTERVAL_MS
    const { durableEnd } = this.#test.store.log
    let loss: Loss = {
      isPowerLoss: false,
      isSync: this.#isSync,
      fromMs,
      durableEnd,
      wasWriteShort: this.#wasWriteShort,
    }
    this.#wasWriteShort = false
    let crash: Crash | undefined = how
    while (crash) {
      this.#tally.add(`${crash} in ${this.#work}`)
      this.#trail.note(crash)
      this.#log.debug({}, `CRASH: ${crash}`)
      if (crash !== 'kill') loss = { ...loss, isPowerLoss: true }
      this.#endFaults()
      this.#work = 'start'
      crash = await this.#startAfter(crash, loss)
    }
    this.#notDurableFromMs = undefined
  }

  /**
   * Starts the next process with the remaining data.
   * @returns how it crashes, if it does so during its start
   */
  async #startAfter(crash: Crash, loss: Loss): Promise<Crash | undefined> {
    const left =
      crash === 'kill' ? this.#disk.afterProcessKill() : this.#disk.afterPowerLoss(crash, this.#random)
    left.capacityBytes = CAPACITY_BYTES
    if (crash !== 'kill') this.#powerLosses++
    const clock = new SimulationClock(this.#clock.nowMs() + START_MS)
    this.#earlierUptimeMs = this.#uptimeMs + START_MS
    this.#disk = left
    if (randomBelow(this.#random, 5) === 0) this.#crashWithin(40)
    this.#test = this.#process(clock)
    try {
      this.#test.store.open()
      await this.#ledger.checkStart(this.#test, queues, loss)
    } catch (error) {
      if (!left.hasCrashed) throw error
    }
    return left.hasCrashed ? this.#randomCrash() : undefined
  }

  /**
   * Without faults, the store must accept messages, return all of them, find them by key, and stop
   * cleanly.
   */
  async #finish(): Promise<void> {
    this.#endFaults()
    this.#disk.crashAt(NEVER)
    await this.#clock.advance(60_000)
    const { store } = this.#test
    assert.deepEqual(
      [...this.#disk.falselySynced],
      [],
      'I1: data was written again to a file that a failed sync has made unreliable',
    )
    assert.equal(store.refusal, undefined, 'I14: messages are refused although the disk works')
    // the first sync may detect that data must be written again, so append one message before the
    // checked ones
    this.#append(20)
    await this.#clock.advance(6000)
    for (const queue of queues) this.#append(20, queue)
    await this.#clock.advance(1000)
    for (const queue of queues) await this.#ledger.checkRead(this.#test, queue, 0, this.#isSync)
    for (const { body, outcome } of this.#ledger.sent.slice(-queues.length))
      assert.equal(outcome, 'stored', `I14: the result of ${body} is ${outcome}`)
    await this.#checkKeys()
    await this.#clock.advanceUntilSettled(store.close(), 60_000)
    assert.equal(this.#clock.timerCount, 0, 'a closed store has no timers')
    this.#test = this.#process(this.#clock)
    const { scannedRecords } = this.#test.store.open()
    assert.equal(scannedRecords, 0, 'I10: after a clean stop there is nothing to recover')
    await this.#ledger.checkStart(this.#test, queues, noLoss)
    if (randomBelow(this.#random, 4) === 0) await this.#rebuild()
  }

  /**
   * I10: deletes queues and index, and checks that the store builds them again from the log without
   * a difference.
   */
  async #rebuild(): Promise<void> {
    const { clock } = this.#test.host
    const ends = (): string[] =>
      queues.flatMap(({ topic, queueId }) => {
        const queue = this.#test.store.queues.existing(topic, queueId)
        // the end of a queue without intact messages is only known from its files
        const hasMessages = this.#ledger.sent.some(
          (sent) => sent.topic === topic && sent.queueId === queueId && !this.#ledger.damaged.has(sent),
        )
        return queue && hasMessages ? [`${topic}/${queueId} ends at ${queue.maxOffset}`] : []
      })
    const kept = ends()
    this.#disk = this.#disk.afterProcessKill()
    for (const part of ['consumequeue', 'index']) remove(this.#disk, `/store/${part}`)
    this.#test = this.#process(clock)
    this.#test.store.open()
    await this.#ledger.checkStart(this.#test, queues, noLoss)
    assert.deepEqual(ends(), kept, 'I10: queues differ after they were built again')
    this.#tally.add('queues and index built again')
  }

  async #checkKeys(): Promise<void> {
    if (this.#test.store.index?.failure !== undefined) return
    const { minOffset } = this.#test.store.log
    for (const sent of this.#ledger.sent.slice(-20)) {
      const { topic, key, physicalOffset, body, outcome } = sent
      if (outcome === 'notWritable' || physicalOffset < minOffset || this.#ledger.damaged.has(sent)) continue
      const found = await keyOffsets(this.#test, topic, key)
      assert(found.includes(physicalOffset), `the index does not find ${body} by ${topic}#${key}`)
    }
  }
}

function remove(disk: FaultyDisk, path: string): void {
  if (!disk.statSync(path)?.isDirectory) {
    disk.unlinkSync(path)
    return
  }
  for (const name of disk.listSync(path)) remove(disk, `${path}/${name}`)
  disk.rmdirSync(path)
}
