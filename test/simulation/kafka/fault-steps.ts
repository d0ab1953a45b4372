import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { draw } from '../draw.ts'
import type { World } from '../machine/machine.ts'
import type { Notes } from '../schedule-kind.ts'
import type { Servers } from './servers.ts'

export const NAMESRV = '10.0.0.9'
const STEP_MS = 100

export const clientFaults = {
  clientCrash: 2,
  clientPause: 1,
  clientCut: 1,
  clientOneWayCut: 1,
  clientReset: 1,
} as const

type Client = Pick<ClientMachine, 'address' | 'process' | 'crash'>

interface Parts {
  readonly world: World
  readonly random: Random
  readonly servers: Pick<Servers, 'shape' | 'machines' | 'leading' | 'strike' | 'endFaults' | 'tend'>
  readonly clients: readonly Client[]
  readonly stage: Notes & { readonly failure: unknown }
  /** The invariant that a timeout violates. */
  readonly liveness: string
  /** Called after each fault, and whenever some time has passed. */
  readonly check?: () => void
}

/** Moves the time of a schedule, and makes its brokers and clients fail. */
export class FaultSteps {
  /** Whether `run` will still end the faults that begin now. */
  isStriking = false
  readonly #parts: Parts
  readonly #clock: World['clock']
  readonly #ends: (() => void)[] = []

  constructor(parts: Parts) {
    this.#parts = parts
    this.#clock = parts.world.clock
  }

  /** Causes five to ten faults, and ends them all. */
  async run(): Promise<void> {
    const { random, servers, world } = this.#parts
    this.isStriking = true
    for (let left = 5 + randomBelow(random, 6); left > 0; left--) await this.#step()
    this.isStriking = false
    await this.advance(500)
    this.#endFaults()
    world.network.healAll()
    for (const { disk } of servers.machines) disk.crashAt(Number.MAX_SAFE_INTEGER)
  }

  async #step(): Promise<void> {
    const { log, tally, trail } = this.#parts.stage
    const random = this.#parts.random
    await this.advance(randomBelow(random, 3000))
    const isOfServer = randomBelow(random, 4) > 0
    const fault = isOfServer ? this.#parts.servers.strike() : this.#strikeClient()
    log.info({ fault }, 'EVENT')
    trail.note(fault)
    this.#parts.check?.()
    tally.add(isOfServer ? `${fault} of a ${this.#parts.servers.shape}` : fault)
    await this.advance(200 + randomBelow(random, 3000))
    if (randomBelow(random, 4) > 0) this.#endFaults()
  }

  #strikeClient(): string {
    const { network } = this.#parts.world
    const fault = draw(this.#parts.random, clientFaults)
    const client = this.#parts.clients[randomBelow(this.#parts.random, this.#parts.clients.length)] as Client
    const { address, process } = client
    const leader = this.#parts.servers.leading?.address ?? NAMESRV
    if (fault === 'clientCrash') client.crash()
    else if (fault === 'clientPause') process.pause()
    else if (fault === 'clientCut') network.partition(leader, address)
    else if (fault === 'clientOneWayCut') network.cut(leader, address)
    else network.reset(leader, address)
    this.#ends.push(() => {
      process.resume()
      network.heal(leader, address)
    })
    return fault
  }

  #endFaults(): void {
    this.#parts.world.log.info({}, 'FAULTS END')
    this.#parts.servers.endFaults()
    for (const end of this.#ends.splice(0)) end()
  }

  async advance(delayMs: number): Promise<void> {
    for (const endMs = this.#clock.monoMs() + delayMs; this.#clock.monoMs() < endMs; ) {
      await this.#clock.advance(Math.min(STEP_MS, endMs - this.#clock.monoMs()))
      this.#parts.servers.tend()
      this.#parts.check?.()
      for (const { disk } of this.#parts.servers.machines) this.#parts.stage.trail.count(disk.opCount)
      if (this.#parts.stage.failure !== undefined) throw this.#parts.stage.failure
    }
  }

  async until(isSo: () => boolean, what: string, withinMs = 120_000): Promise<void> {
    for (const endMs = this.#clock.monoMs() + withinMs; !isSo(); await this.advance(3 * STEP_MS))
      assert(
        this.#clock.monoMs() < endMs,
        `${this.#parts.liveness}: timeout after ${withinMs} ms while waiting until ${what}`,
      )
  }
}
