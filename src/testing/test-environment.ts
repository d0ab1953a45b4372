import { RealClock } from '../base/host/real/real-clock.ts'
import { RealNet } from '../base/host/real/real-net.ts'
import { RealRandom } from '../base/host/real/real-random.ts'
import { AdvanceableClock } from '../base/host/simulated/advanceable-clock.ts'
import { MemoryDisk } from '../base/host/simulated/memory-disk.ts'
import { WatchedNet } from '../base/host/simulated/watched-net.ts'
import type { Clock, Host, Logger } from '../base/host.ts'
import { randomPort } from '../server/system/free-ports.ts'

/** Maximum number of event loop turns to wait for activity to end. */
const TURNS_MAX = 2000

/** How long to wait after traffic with other processes, so that they can respond. */
const EXTERNAL_TRAFFIC_WAIT_MS = 5

/**
 * Environment of a test broker and its clients: a disk in memory, real sockets, and a clock that
 * can be moved forward.
 */
export class TestEnvironment {
  readonly host: Host
  readonly #clock: AdvanceableClock | undefined
  readonly #net: WatchedNet
  /** The real clock, which `advance` does not move. */
  readonly #realClock = new RealClock()

  constructor({ isVirtual, log }: { isVirtual: boolean; log: Logger }) {
    const clock: Clock = isVirtual ? new AdvanceableClock() : new RealClock()
    this.#clock = clock instanceof AdvanceableClock ? clock : undefined
    this.#net = new WatchedNet(new RealNet(log))
    this.host = {
      clock,
      tickClock: this.#realClock,
      log,
      net: this.#net,
      random: new RealRandom(),
      disk: new MemoryDisk({ clock }),
      memoryBytes: 1024 ** 3,
    }
  }

  /** Returns this `Host` with a new in-memory disk, for another broker. */
  hostWithNewDisk(): Host {
    return { ...this.host, disk: new MemoryDisk({ clock: this.host.clock }) }
  }

  /** Returns a random port, which may be in use. */
  randomPort(): number {
    return randomPort(this.host)
  }

  /**
   * Moves the virtual clock forward.
   * @throws Error if the clock is real
   */
  async advance(delayMs: number): Promise<void> {
    if (!this.#clock)
      throw new Error("the real clock cannot be moved: create the test broker with clock: 'virtual'")
    // One millisecond is added, because a message is due only after its delivery millisecond has passed.
    await this.#clock.advance(delayMs + 1, () => this.settled())
  }

  /** Waits for this much real time. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#realClock.after(delayMs, resolve)
    })
  }

  get realMs(): number {
    return this.#realClock.monoMs()
  }

  stop(): void {
    this.#clock?.stop()
  }

  /** Waits until the broker and its clients have nothing to do and nothing to read. */
  async settled(): Promise<void> {
    const net = this.#net
    let activity = -1
    let outsideBytes = net.outsideBytes
    for (let turn = 0; turn < TURNS_MAX; turn++) {
      await this.#untilEndOfTurn()
      if (net.outsideBytes !== outsideBytes) {
        outsideBytes = net.outsideBytes
        await this.pause(EXTERNAL_TRAFFIC_WAIT_MS)
      }
      const isQuiet = activity === net.activity && net.inFlightBytes === 0 && net.pendingConnectCount === 0
      if (isQuiet && this.#clock?.hasEndOfTurnCallbacks !== true) return
      activity = net.activity
    }
  }

  #untilEndOfTurn(): Promise<void> {
    return new Promise((resolve) => {
      this.#realClock.endOfTurn(resolve)
    })
  }
}
