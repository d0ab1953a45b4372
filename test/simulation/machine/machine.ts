import type { OpenBucket } from '#ternmq/base/bucket.ts'
import { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import type { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { PowerLossOutcome } from '#ternmq/base/host/simulated/unsynced-changes.ts'
import type { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { Host, Logger } from '#ternmq/base/host.ts'
import { noteNewPath } from '../declared-files.ts'
import { labelledLog } from '../timed-log.ts'
import { ProcessClock } from './process-clock.ts'
import { ProcessNet } from './process-net.ts'
import { SimulatedProcess } from './simulated-process.ts'

/**
 * How a process crashes: it is killed, or the machine loses power, with this effect on data that is
 * not durable.
 */
export type Crash = 'kill' | PowerLossOutcome

/** Shared by all simulated machines. */
export interface World {
  readonly clock: VirtualClock
  readonly network: SimulatedNetwork
  readonly random: SeededRandom
  readonly log: Logger
  /** Whether the first store of each broker has feature level 1, like one of 0.2.0 or RocketMQ. Default: false. */
  readonly isOld?: boolean
  readonly bucketsOf?: (machine: Machine) => OpenBucket
}

/** A machine with one process. After a crash, the next process uses the same disk. */
export class Machine {
  readonly address: string
  readonly #world: World
  readonly capacityBytes: number
  disk: FaultyDisk
  process: SimulatedProcess
  clock: ProcessClock
  host: Host
  #processCount = 0
  /** Number of power losses. */
  #powerLosses = 0

  constructor(world: World, address: string, capacityBytes: number) {
    this.#world = world
    this.address = address
    this.capacityBytes = capacityBytes
    this.disk = this.#newDisk()
    this.process = this.#newProcess()
    this.clock = new ProcessClock(world.clock, this.process)
    this.host = this.#newHost()
  }

  /** Crashes the process and prepares the next one, which gets a new `host`. */
  crashAs(how: Crash): void {
    this.process.kill()
    this.#world.network.kill(this.address)
    this.disk =
      how === 'kill' ? this.disk.afterProcessKill() : this.disk.afterPowerLoss(how, this.#world.random)
    this.disk.capacityBytes = this.capacityBytes
    if (how !== 'kill') this.#powerLosses++
    this.renew()
  }

  /** Kills the process and prepares the next one, which has an empty disk or a copy of `original`. */
  replaceDisk(original?: FaultyDisk): void {
    this.process.kill()
    this.#world.network.kill(this.address)
    this.disk = this.#newDisk(original)
    this.renew()
  }

  /** Prepares a new process after the previous one has stopped. */
  renew(): void {
    this.process.kill()
    this.process = this.#newProcess()
    this.clock = new ProcessClock(this.#world.clock, this.process, this.clock.aheadMs)
    this.host = this.#newHost()
  }

  #newDisk(original?: FaultyDisk): FaultyDisk {
    const clock = { nowMs: () => this.clock.nowMs() }
    const options = { id: this.address, clock, capacityBytes: this.capacityBytes, onNewPath: noteNewPath }
    return original?.copy(options) ?? new FaultyDisk(options)
  }

  #newProcess(): SimulatedProcess {
    const { disk } = this
    return new SimulatedProcess(() => disk.hasCrashed)
  }

  #newHost(): Host {
    const { bucketsOf, network, random, log } = this.#world
    return {
      ...(bucketsOf && { openBucket: bucketsOf(this) }),
      clock: this.clock,
      disk: this.disk,
      log: labelledLog(log, () => ({ on: this.address })),
      memoryBytes: 1024 ** 3,
      bootId: String(this.#powerLosses),
      net: new ProcessNet(network.net(this.address), this.process),
      random: random.fork(`${this.address} ${this.#processCount++}`),
    }
  }
}
