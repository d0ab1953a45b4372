import assert from 'node:assert/strict'
import type { DiskOp, FaultFilter } from '../../base/host/simulated/disk-faults.ts'
import type { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import type { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { FlushDiskType, StoreSettings } from '../store-settings.ts'
import { History } from './test-history.ts'
import { type TestMessage, TestStore, testHost, testSettings } from './test-store.ts'

/** 'plain' is normal operation; in 'troubled', the disk fails at times. */
export type Script = 'plain' | 'troubled'

/**
 * Returns settings with which files roll after a few messages. Only the large turn exceeds the
 * limit for synchronous writes.
 */
export function scenarioSettings(flushDiskType: FlushDiskType): StoreSettings {
  return testSettings({
    flushDiskType,
    commitLogFileBytes: 32 * 1024,
    consumeQueueFileBytes: 20 * 8,
    index: { slotCount: 10, entryCount: 16 },
    handlesMax: 6,
    retention: { ...testSettings().retention, fileReservedHours: 1, isCleanForciblyEnabled: false },
  })
}

type Step = () => Promise<void> | void

/** Runs a script that covers everything the store does to its disk. */
export class ScenarioRun {
  readonly disk: FaultyDisk
  readonly clock: VirtualClock
  readonly history = new History()
  readonly settings: StoreSettings
  test: TestStore
  /** Monotonic time of the last disk operation: when the process died, if it did. */
  lastOpMs = 0
  #count = 0

  constructor(disk: FaultyDisk, clock: VirtualClock, settings: StoreSettings) {
    this.disk = disk
    this.clock = clock
    this.settings = settings
    this.test = this.#newStore()
    const noFault = ({ index }: DiskOp): boolean => {
      if (index >= 0) this.lastOpMs = clock.monoMs()
      return false
    }
    disk.fail(noFault, 'EIO')
  }

  /**
   * Runs all steps, or those up to the one in which the process dies.
   * @throws any error of a step while the process lives
   */
  async run(script: Script): Promise<void> {
    for (const step of script === 'plain' ? this.#plain() : this.#troubled()) {
      try {
        await step()
      } catch (error) {
        if (!this.disk.hasCrashed) throw error
      }
      if (this.disk.hasCrashed) return
    }
  }

  *#plain(): Generator<Step> {
    yield () => this.#open()
    for (let turn = 0; turn < 6; turn++) yield () => this.#turn(3, 100)
    yield () => this.clock.advance(11_000)
    yield () => this.#turn(4, 700)
    yield () => this.#batch()
    yield () => this.#deleteTopic('Gone')
    yield () => this.#turn(6, 300)
    yield () => this.#largeTurn()
    yield () => this.clock.advance(1500)
    for (let turn = 0; turn < 4; turn++) yield () => this.#turn(5, 2800)
    yield () => this.#expire()
    yield () => this.#turn(4, 300)
    yield () => this.test.store.close()
    yield () => this.#open()
    yield () => this.#turn(4, 1200)
    yield () => this.#deleteTopic('Gone')
    yield () => this.#turn(4, 10_000)
    yield () => this.#turn(2, 1)
  }

  *#troubled(): Generator<Step> {
    yield () => this.#open()
    yield () => this.#turn(6, 1100)
    yield* this.#withFault('EIO', ({ kind, path }) => kind === 'datasync' && path.includes('/commitlog/'))
    yield* this.#withFault('EIO', ({ kind, path }) => kind === 'datasync' && path.includes('/consumequeue/'))
    yield* this.#withFault('EIO', ({ kind, path }) => kind === 'datasync' && path.endsWith('/queues'))
    yield* this.#withFault('EIO', ({ kind, path }) => kind === 'write' && path.includes('/index/'))
    yield* this.#withFault('EIO', ({ kind, path }) => kind === 'write' && path.includes('/commitlog/'))
    yield () => this.#fillDisk()
    yield () => this.#largeTurn()
    yield () => this.#turn(4, 1500)
    yield () => this.#freeDisk()
    yield* this.#withFault('ENOSPC', ({ kind, path }) => kind === 'write' && path.endsWith('/reserve'))
    yield () => this.#turn(6, 12_000)
    yield () => this.test.store.close()
    yield () => this.#open()
    yield () => this.#turn(6, 300)
  }

  /** Runs some time with a fault that occurs once, then some time without, in which the store must recover. */
  *#withFault(errno: string, when: FaultFilter): Generator<Step> {
    let count = 0
    yield () => {
      const end = this.disk.fail((op) => when(op) && count++ === 0, errno)
      // a new queue, which must be saved in the inventory
      this.#append({ ...this.#next(0), topic: `Fresh${this.#count}` })
      return this.#turn(4, 11_000).finally(end)
    }
    yield () => assert.ok(count > 0, `the fault never occurred: ${when}`)
    yield () => this.#turn(4, 11_000)
  }

  #newStore(): TestStore {
    return new TestStore(testHost(this.disk, this.clock), this.settings)
  }

  #open(): void {
    this.test = this.#newStore()
    this.test.store.open()
  }

  /** Appends messages to several queues in one turn, then lets time pass. */
  async #turn(count: number, thenMs: number): Promise<void> {
    for (let i = 0; i < count; i++) this.#append(this.#next(150 * (i % 3)))
    await this.clock.settle()
    await this.clock.advance(thenMs)
  }

  /** Appends messages that must be in one file. */
  async #batch(): Promise<void> {
    const messages = Array.from({ length: 4 }, () => ({ ...this.#next(30), topic: 'Batch', queueId: 0 }))
    this.test.store.reserve(4 * 250)
    for (const message of messages) this.#append(message)
    await this.clock.settle()
  }

  /** Appends more than is written synchronously, over several files. */
  async #largeTurn(): Promise<void> {
    for (let i = 0; i < 6; i++) this.#append(this.#next(15_000))
    await this.clock.settle()
  }

  async #expire(): Promise<void> {
    this.clock.pass(2 * 3_600_000)
    this.history.hasRetentionBegun = true
    await this.test.store.deleteExpired()
  }

  #deleteTopic(topic: string): void {
    this.history.deleteTopic(this.test, topic)
  }

  /** Leaves space for the first file of a large turn, but not for the next. */
  #fillDisk(): void {
    const { totalBytes, freeBytes } = this.disk.space('/store')
    this.disk.capacityBytes = totalBytes - freeBytes + 40 * 1024
  }

  #freeDisk(): void {
    this.disk.capacityBytes = 64 * 1024 * 1024
  }

  /** A rejected message is a valid result too. */
  #append(message: TestMessage): void {
    try {
      this.history.append(this.test, this.disk, message)
    } catch (error) {
      if (this.test.store.refusal === undefined && !this.disk.hasCrashed) throw error
      this.history.sent.delete(String(message.body))
    }
  }

  #next(bodyBytes: number): TestMessage {
    const number = this.#count++
    const topic = ['Orders', 'Orders', 'Gone', 'Orders', 'Other'][number % 5] as string
    return {
      topic,
      queueId: number % 2,
      // batches between single messages, in two of the queues
      count: number % 10 === 3 || number % 20 === 2 ? 1 + (number % 7) : undefined,
      waitsForDisk: number % 7 !== 3,
      body: `${topic} ${number} ${'x'.repeat(bodyBytes)}`,
      properties: { KEYS: `key${number % 11}`, UNIQ_KEY: `id${number}`, TAGS: `tag${number % 3}` },
    }
  }
}
