import { rmSync, writeFileSync } from 'node:fs'
import { pause } from '../peer/interruption.ts'
import type { ServerCommand, ServerProcesses } from '../peer/server-processes.ts'
import type { MeasuredGroup } from '../raft/measured-group.ts'
import { slowSyncPath } from './slow-sync.ts'
import type { SteadySender } from './steady-sender.ts'

/** What a fault of the leader has caused. */
export interface Outage {
  /** From the signal to the next acknowledged send. */
  readonly ms: number
  readonly failedSends: number
  /** The different reasons of the failed sends. */
  readonly reasons: readonly string[]
}

/** What a short pause of the leader has caused. */
export interface Pause extends Outage {
  readonly elections: number
}

export const PAUSE_MS = 500
/** An election that a pause has caused is over after this time. */
const AFTER_PAUSE_MS = 500
/** The interval of TernMQ's heartbeats. A random part of it passes before each fault. */
const JITTER_MS = 100
/** It includes the time at which the former leader closes its store. */
const SLOW_DISK_MS = 50_000

/** Faults of the leader of a complete group. After each one, the group is complete again. */
export class LeaderFaults {
  readonly #group: MeasuredGroup
  readonly #sender: SteadySender
  readonly #processes: ServerProcesses
  #leader: ServerCommand

  private constructor(group: MeasuredGroup, sender: SteadySender, leader: ServerCommand) {
    this.#group = group
    this.#sender = sender
    this.#processes = group.server.plan.processes
    this.#leader = leader
  }

  static async prepare(group: MeasuredGroup, sender: SteadySender): Promise<LeaderFaults> {
    await sender.nextAcknowledged()
    return new LeaderFaults(group, sender, await group.whole())
  }

  /** `kill -9`. The member starts again after the next acknowledged send. */
  kill(): Promise<Outage> {
    return this.#outage(async (leader) => {
      const [, ms] = await Promise.all([this.#processes.kill(leader.name), this.#sender.nextAcknowledged()])
      this.#processes.start(leader)
      return ms
    })
  }

  /** SIGSTOP until the next acknowledged send. Connections stay open, as when a machine hangs. */
  suspend(): Promise<Outage> {
    return this.#outage(async (leader) => {
      this.#processes.freeze(leader.name)
      const ms = await this.#sender.nextAcknowledged()
      this.#processes.thaw()
      return ms
    })
  }

  /** SIGSTOP for `PAUSE_MS`. Each election increases the term, which only TernMQ reports. */
  async pause(): Promise<Pause> {
    const { term } = await this.#group.status(this.#leader)
    const outage = await this.#outage(async (leader) => {
      this.#processes.freeze(leader.name)
      const resumed = pause(PAUSE_MS).then(() => this.#processes.thaw())
      const [, ms] = await Promise.all([resumed, this.#sender.nextAcknowledged()])
      await pause(AFTER_PAUSE_MS)
      return ms
    })
    return { ...outage, elections: (await this.#group.status(this.#leader)).term - term }
  }

  /** Each sync takes 1 s. The outage ends with the last send that fails or is slow. */
  slowDisk(): Promise<Outage> {
    return this.#outage(async (leader) => {
      const path = slowSyncPath(this.#group.server.plan, leader.name)
      const sinceMs = performance.now()
      writeFileSync(path, '')
      await pause(SLOW_DISK_MS)
      await this.#sender.settled()
      rmSync(path)
      return Math.max(this.#sender.abnormalMs - sinceMs, 0)
    })
  }

  async #outage(fault: (leader: ServerCommand) => Promise<number>): Promise<Outage> {
    await pause(Math.random() * JITTER_MS)
    const failedBefore = this.#sender.failures.length
    const ms = await fault(this.#leader)
    await this.#sender.settled()
    this.#leader = await this.#group.whole()
    const failures = this.#sender.failures.slice(failedBefore)
    return { ms, failedSends: failures.length, reasons: [...new Set(failures)] }
  }
}
