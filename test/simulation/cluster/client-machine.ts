import { randomFraction } from '#ternmq/base/host/simulated/random-range.ts'
import type { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { type Client, connect } from '#ternmq/client/index.ts'
import { Machine, type World } from '../machine/machine.ts'

const CAPACITY_BYTES = 1024 * 1024

/**
 * A machine with a program that uses the client library. The program is restarted after a crash.
 */
export class ClientMachine extends Machine {
  readonly random: SeededRandom
  readonly #namesrv: string
  readonly #program: (client: Client, machine: ClientMachine) => Promise<void>
  #client: Client | undefined
  #isStopped = false

  /** @param program uses the client until it is closed or the process dies */
  constructor(
    world: World,
    address: string,
    {
      namesrv,
      program,
    }: { namesrv: string; program: (client: Client, machine: ClientMachine) => Promise<void> },
  ) {
    super(world, address, CAPACITY_BYTES)
    this.random = world.random.fork(`program ${address}`)
    this.#namesrv = namesrv
    this.#program = program
  }

  /** Starts the program, and restarts it after errors. */
  start(): void {
    const { process, host } = this
    const again = (): void => {
      if (!process.isDead && !this.#isStopped) this.clock.after(500, () => this.start())
    }
    connect({ namesrv: this.#namesrv, host, instanceName: `client-${this.address}` })
      .then((client) => {
        if (process.isDead) return undefined
        this.#client = client
        return this.#program(client, this)
      })
      .then(again, async () => {
        await this.#client?.close({ drainMs: 0 })
        again()
      })
  }

  crash(): void {
    this.crashAs('kill')
    this.start()
  }

  /** Resolves when the client is closed. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#client?.close()
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Waits, measured by the clock of this machine. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.clock.after(delayMs, resolve)
    })
  }

  /** True with this probability (0 to 1). */
  happens(chance: number): boolean {
    return randomFraction(this.random) < chance
  }
}
