import { messageOf } from '#ternmq/base/errors.ts'
import { HangError, within } from '../../test/harness/within.ts'
import { cpuS } from '../measure/process-stats.ts'
import type { AllPorts } from '../peer/all-protocols.ts'
import { interrupted, pause } from '../peer/interruption.ts'

/** Heavy but legal work of clients. */
export type Load = (run: LoadRun) => Promise<unknown>

export type Loads = Readonly<Record<string, Load>>

interface Parts {
  readonly ports: AllPorts
  readonly pid: number
  /** The limit of the broker in units of 256 MiB. */
  readonly scale: number
  /** The CPU time of the broker after which a phase ends. */
  readonly cpuSMax: number
  readonly isAlive: () => boolean
  readonly measure: () => Promise<void>
}

interface Growth {
  readonly countMax: number
  /** How many items one step adds. Default: 1,000. */
  readonly batch?: number
  /** The longest duration. Default: a multiple of the bound for CPU time. */
  readonly seconds?: number
}

interface Closable {
  close(): void
}

/** A step that takes longer counts as waiting for memory, if the broker is idle meanwhile. */
const WAIT_MS = 5000
const IDLE_CPU_S = 0.75
const POLL_MS = 20
const STEP_MS_MAX = 60_000
/** The bound for the duration of a phase, as a multiple of that for its CPU time. */
const WALL_FACTOR = 4

/** What a load works with, and what it has reached. */
export class LoadRun {
  readonly ports: AllPorts
  readonly scale: number
  /** One text for each phase. */
  readonly outcomes: string[] = []
  /** Requests that a broker must always serve, and that have failed. */
  readonly failures: string[] = []
  /** Messages of the load itself that the broker has lost. */
  lostCount = 0
  readonly #parts: Parts
  readonly #open = new Set<Closable>()
  #isMeasured = false
  #isOver = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.ports = parts.ports
    this.scale = parts.scale
  }

  get isAlive(): boolean {
    return this.#parts.isAlive()
  }

  /** Keeps a connection until `disconnect`. */
  keep<Connection extends Closable>(connection: Connection): Connection {
    if (this.#isOver) connection.close()
    else this.#open.add(connection)
    return connection
  }

  drop(connection: Closable): void {
    connection.close()
    this.#open.delete(connection)
  }

  /** Closes all connections at once, without a word to the broker. */
  disconnect(): void {
    for (const connection of this.#open) connection.close()
    this.#open.clear()
  }

  /** Also closes the connections that unfinished steps open later. */
  end(): void {
    this.#isOver = true
    this.disconnect()
  }

  /** Polls for a condition until the load ends. */
  async until(isDone: () => boolean | Promise<boolean>): Promise<void> {
    while (!this.#isOver && !(await isDone())) await pause(POLL_MS)
  }

  /** Measures the memory of the broker, once. A load calls it before it deletes its state. */
  async measure(): Promise<void> {
    if (this.#isMeasured) return
    this.#isMeasured = true
    await this.#parts.measure()
  }

  /**
   * Repeats a step until the broker refuses it or lets it wait, or until a bound is reached.
   * @param step gets the numbers of its items, and throws at a refusal
   * @returns the number of items in the finished steps
   */
  async grow(unit: string, growth: Growth, step: (numbers: number[]) => Promise<unknown>): Promise<number> {
    const { count, end } = await this.#repeat(growth, step)
    this.outcomes.push(`${count.toLocaleString('en')} ${unit}${end ? ` (${end})` : ''}`)
    return count
  }

  /** Like `grow`, for acknowledgements and deletions, which a broker must neither refuse nor delay. */
  async shrink(unit: string, growth: Growth, step: (numbers: number[]) => Promise<unknown>): Promise<void> {
    await this.measure()
    const { count, end, isRefused } = await this.#repeat(growth, step)
    this.outcomes.push(`${count.toLocaleString('en')} ${unit}${end ? ` (${end})` : ''}`)
    if (isRefused) this.failures.push(`${unit}: ${end}`)
  }

  /** A phase with one step, whose outcome has its duration. Returns whether the broker has accepted it. */
  async once(what: string, step: () => Promise<unknown>): Promise<boolean> {
    const beginMs = performance.now()
    const { end } = await this.#repeat({ countMax: 1 }, step)
    this.outcomes.push(`${what} (${end ?? `${Math.round(performance.now() - beginMs)} ms`})`)
    return end === undefined
  }

  async #repeat(
    { batch = 1000, countMax, seconds = WALL_FACTOR * this.#parts.cpuSMax }: Growth,
    step: (numbers: number[]) => Promise<unknown>,
  ): Promise<{ count: number; end?: string; isRefused?: boolean }> {
    const { cpuSMax, isAlive, pid } = this.#parts
    const [endCpuS, endMs] = [cpuS([pid]) + cpuSMax, performance.now() + seconds * 1000]
    let count = 0
    try {
      while (count < countMax) {
        interrupted.throwIfAborted()
        if (cpuS([pid]) > endCpuS || performance.now() > endMs) return { count, end: 'time is up' }
        const numbers = Array.from({ length: Math.min(batch, countMax - count) }, (_, index) => count + index)
        if (!(await this.#finishes(step(numbers)))) return { count, end: 'waits', isRefused: true }
        count += numbers.length
      }
      return { count }
    } catch (error) {
      interrupted.throwIfAborted()
      if (error instanceof TypeError && error.cause === undefined) throw error
      return { count, end: messageOf(error).slice(0, 240), isRefused: isAlive() }
    }
  }

  async #finishes(step: Promise<unknown>): Promise<boolean> {
    for (let waitedMs = 0; waitedMs < STEP_MS_MAX; waitedMs += WAIT_MS) {
      const before = cpuS([this.#parts.pid])
      try {
        await within(WAIT_MS, step, () => 'a step')
        return true
      } catch (error) {
        if (!(error instanceof HangError)) throw error
        if (cpuS([this.#parts.pid]) - before < IDLE_CPU_S) return false
      }
    }
    return false
  }
}
