import assert from 'node:assert/strict'
import { readLog } from '#ternmq/replication/stream/record-mark.ts'
import type { ReplicationPolicy } from '#ternmq/store/append/durability.ts'
import type { StoreSettings } from '#ternmq/store/store-settings.ts'
import { TestStore } from '#ternmq/store/test-kit/test-store.ts'
import { type Crash, Machine, type World } from '../machine/machine.ts'
import { LogImage } from './log-image.ts'

/** Time between the end of a process and the start of the next one. */
const RESTART_MS = 1000

/** The protocol by which a member replicates, on top of its store. */
export interface Replication {
  /** Decides when messages are confirmed. */
  readonly rule: ReplicationPolicy
  /** Whether this member accepts messages from producers. */
  readonly isLeader: boolean
  /** Called when the store is open. */
  start(): void
  stop(): Promise<void>
}

export interface MemberEvents {
  /** Creates the replication of the next process. Its store is not open yet. */
  replicate(member: GroupMember, test: TestStore): Replication
  /** The store is open, and the replication starts. */
  started(member: GroupMember): void
  /** This machine has a longer log. */
  stored(member: GroupMember): void
  /** This machine has lost the end of its log, which was this one. */
  lost(member: GroupMember, before: LogImage): void
}

interface MemberOptions {
  readonly settings: StoreSettings
  readonly capacityBytes: number
  readonly events: MemberEvents
}

/** A process with an open store. */
interface Running {
  readonly test: TestStore
  readonly replication: Replication
}

/** A machine of a group, without gateways. Its process is restarted whenever it has ended. */
export class GroupMember extends Machine {
  /** The log, as far as it survives a kill. */
  image = new LogImage()
  running: Running | undefined
  readonly #world: World
  readonly #options: MemberOptions
  /** End of the part of the log that survives a power loss. */
  #durableEnd = 0
  #opened: TestStore | undefined

  constructor(world: World, address: string, options: MemberOptions) {
    super(world, address, options.capacityBytes)
    this.#world = world
    this.#options = options
  }

  get isLeader(): boolean {
    return this.running?.replication.isLeader === true
  }

  /** Starts the process, and tries again later if the disk prevents it. */
  start(): void {
    const { events, settings } = this.#options
    const { clock, disk, process } = this
    try {
      const test = new TestStore({ ...this.host, clock: this.#world.clock }, settings, clock)
      const replication = events.replicate(this, test)
      const { rule } = replication
      test.store.copyRule = {
        waits: rule.waits,
        stored: (position) => {
          this.#stored(test, position)
          rule.stored(position)
        },
      }
      test.store.open()
      this.#checkStart(test)
      this.#opened = test
      this.running = { test, replication }
      replication.start()
      events.started(this)
    } catch (error) {
      this.running = undefined
      if (error instanceof assert.AssertionError) throw error
      if (disk.hasCrashed || process.isDead) return
      this.#world.log.error({ address: this.address, error: String(error) }, 'start failed')
      this.crash('kill')
    }
  }

  /** Ends the process. The next one starts a second later. */
  crash(how: Crash): void {
    this.#noteDurable()
    this.running = undefined
    this.#opened = undefined
    this.crashAs(how)
    const before = this.image
    // the log of a former leader stays as it is
    this.image = before.upTo(how === 'kill' ? before.end : this.#durableEnd)
    if (this.image.end < before.end) this.#options.events.lost(this, before)
    this.#startLater()
  }

  /** Stops the process cleanly, then starts the next one. */
  async restart(): Promise<void> {
    const { process, running } = this
    if (!running) return
    this.running = undefined
    await running.replication.stop()
    await running.test.store.close()
    if (process.isDead) return
    this.#noteDurable()
    this.#opened = undefined
    this.#world.network.kill(this.address)
    this.renew()
    this.image = this.image.upTo(this.image.end)
    this.#startLater()
  }

  /** Deletes the store. The next process begins without a log. */
  rebuild(): void {
    this.#noteDurable()
    this.running = undefined
    this.#opened = undefined
    this.replaceDisk()
    const before = this.image
    this.image = new LogImage()
    this.#durableEnd = 0
    this.#options.events.lost(this, before)
    this.#startLater()
  }

  #startLater(): void {
    this.clock.after(RESTART_MS, () => this.start())
  }

  #noteDurable(): void {
    if (this.#opened) this.#durableEnd = this.#opened.store.log.durableEnd
  }

  #stored({ store }: TestStore, position: number): void {
    const { end } = this.image
    if (position <= end) return
    this.image.append(readLog(store.log, end, position - end))
    this.#options.events.stored(this)
  }

  /** I1: everything that was stored before the end of the last process is still there. */
  #checkStart({ store }: TestStore): void {
    const { log } = store
    const found = new LogImage(readLog(log, 0, log.end))
    assert(
      this.image.isStartOf(found),
      `I1: ${this.address} had its log up to ${this.image.end} before it stopped, and now up to ${log.end}`,
    )
    this.image = found
  }
}
