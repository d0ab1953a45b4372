import { logProgress } from '../measure/report.ts'
import { pause } from '../peer/interruption.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import { type PlansOptions, plansOf } from '../peer/server-plans.ts'
import { partsOf } from './scenarios.ts'

/** Time for a resumed server to run its timers, which are all due at once. */
const THAW_MS = 1000

type CommonOptions = Omit<PlansOptions, 'servers' | 'flushDiskType' | 'hasUsers'>

/** The running servers of a comparison. Scenarios that need the same settings share one. */
export class LoadServers {
  readonly #options: CommonOptions
  readonly #running = new Map<string, MeasuredServer>()

  constructor(options: CommonOptions) {
    this.#options = options
  }

  /** Returns the server of this name for a scenario, and starts it if necessary. */
  async of(name: string, scenario: string): Promise<{ server: MeasuredServer; isNew: boolean }> {
    const { flushDiskType, hasUsers } = partsOf(scenario)
    const key = `${name} ${flushDiskType} ${hasUsers}`
    const known = this.#running.get(key)
    if (known) return { server: known, isNew: false }
    const [plan] = await plansOf({ ...this.#options, servers: name, flushDiskType, hasUsers })
    if (!plan) throw new RangeError('--servers must name a server')
    const server = await MeasuredServer.start(plan)
    logProgress(`${plan.about}: first stored message after ${server.times.firstStoredMs} ms`)
    this.#running.set(key, server)
    return { server, isNew: true }
  }

  /** Suspends all other servers during a measurement. */
  async alone<Result>(server: MeasuredServer, measure: () => Promise<Result>): Promise<Result> {
    const others = [...this.#running.values()].filter((other) => other !== server)
    for (const { plan } of others) plan.processes.freeze()
    const result = await measure()
    for (const { plan } of others) plan.processes.thaw()
    if (others.length > 0) await pause(THAW_MS)
    return result
  }

  /** Stops all servers but those of one name, and deletes their stores. */
  async stop(keptName: string | undefined): Promise<void> {
    for (const [key, server] of this.#running) {
      if (server.label === keptName) continue
      this.#running.delete(key)
      await server.stop()
    }
  }
}
