import { messageOf } from '#ternmq/base/errors.ts'
import { Ending } from '../../test/harness/test-end.ts'
import { runnableMs } from '../measure/process-stats.ts'
import { interrupted, pause } from '../peer/interruption.ts'
import { machineMs } from '../turns/turn-record.ts'
import { type Load, LoadRun } from './load-run.ts'
import { startQuietClients } from './quiet-clients.ts'
import type { QuietRecord } from './quiet-thread.ts'
import { Site, type SiteOptions } from './site.ts'
import type { SmallBroker } from './small-broker.ts'
import { emptyResult, type TrialResult } from './trial-result.ts'

export interface TrialOptions extends SiteOptions {
  /** The CPU time of the broker for one phase of a load, at a limit of 256 MiB. */
  readonly cpuSMax: number
}

const MIB = 2 ** 20
const SETTLE_MS = 500
const SETTLE_ROUNDS_MAX = 20

/** Runs one load beside the quiet clients on new brokers, and then restarts these. */
export async function runTrial(name: string, load: Load, options: TrialOptions): Promise<TrialResult> {
  const t = new Ending()
  try {
    const trial = new Trial(t, await Site.create(t, options), emptyResult(name, options.limitMiB))
    await trial.restart(await trial.underLoad(load, options))
    return trial.result
  } finally {
    await t.run()
  }
}

class Trial {
  readonly result: TrialResult
  readonly #t: Ending
  readonly #site: Site
  /** The measurement of the heap blocks the broker, so turns and requests in this period do not count. */
  #measured = { beginMs: 0, endMs: 0 }

  constructor(t: Ending, site: Site, result: TrialResult) {
    this.#t = t
    this.#site = site
    this.result = result
  }

  async underLoad(load: Load, { cpuSMax, limitMiB }: TrialOptions): Promise<readonly QuietRecord[]> {
    const [site, result, scale] = [this.#site, this.result, limitMiB / 256]
    const leader = await site.start()
    const { pid, ports } = leader
    const endQuiet = await startQuietClients(this.#t, { ports, earlier: undefined })
    const term = await site.term()
    // in a group, the measurement could cause an election, so it comes last
    const isLone = site.brokers.length === 1
    const measure = async (): Promise<void> => (isLone ? this.#measure(leader) : undefined)
    const isAlive = (): boolean => leader.server.isAlive
    const run = new LoadRun({ ports, pid, scale, cpuSMax: cpuSMax * scale, isAlive, measure })
    this.#t.after(() => run.end())
    for (const broker of site.brokers) broker.beginTurns()
    await load(run).catch((error) => run.failures.push(`the load has failed: ${messageOf(error)}`))
    interrupted.throwIfAborted()
    await run.measure()
    run.end()
    await settled(pid)
    const records = await endQuiet()
    result.peakMiB = site.peakMiB
    result.leaderChanges = (await site.term()) - term
    await this.#noteTimes(records)
    if (!isLone) await this.#measure(leader)
    result.outcome = run.outcomes.join('; ')
    result.lostCount = run.lostCount
    result.failures.push(...run.failures, ...records.flatMap(({ failure }) => failure ?? []))
    await site.stop()
    result.deaths.push(...site.deaths)
    result.errors.push(...site.brokers.flatMap(({ errors }) => errors))
    return records
  }

  async restart(earlier: readonly QuietRecord[]): Promise<void> {
    const [site, result, beginMs] = [this.#site, this.result, performance.now()]
    try {
      const { pid, ports } = await site.start()
      result.startMs = performance.now() - beginMs
      // a broker loads a part of its state after it has opened its ports
      await settled(pid)
      const records = await (await startQuietClients(this.#t, { ports, earlier }))()
      const served = records.filter(({ failure }) => failure === undefined)
      result.lostCount += served.reduce((sum, { missing }) => sum + missing.size, 0)
      result.failedStart = site.deaths[0] ?? records.find(({ failure }) => failure)?.failure
    } catch (error) {
      interrupted.throwIfAborted()
      result.failedStart = site.deaths[0] ?? messageOf(error).slice(0, 300)
    }
    result.startPeakMiB = site.peakMiB
    result.errors.push(...site.brokers.flatMap(({ errors }) => errors))
  }

  async #measure(broker: SmallBroker): Promise<void> {
    const beginMs = machineMs()
    try {
      const { bufferBytes, heapBytes } = await broker.sample()
      this.#measured = { beginMs, endMs: machineMs() }
      this.result.heapMiB = heapBytes / MIB
      this.result.buffersMiB = bufferBytes / MIB
      for (const [kind, bytes] of await broker.metric('ternmq_memory_used_bytes'))
        this.result.chargedMiB[kind] = bytes / MIB
    } catch (error) {
      if (broker.server.isAlive) this.result.failures.push(`no metrics or no sample: ${messageOf(error)}`)
    }
  }

  async #noteTimes(records: readonly QuietRecord[]): Promise<void> {
    const counts = (beginMs: number, endMs: number): boolean =>
      endMs < this.#measured.beginMs || beginMs > this.#measured.endMs
    const turns = (await Promise.all(this.#site.brokers.map((broker) => broker.endTurns()))).flat()
    const [longest] = turns
      .filter(({ beginMs, endMs }) => counts(beginMs, endMs))
      .sort((one, other) => other.cpuMs - one.cpuMs)
    const latencies = records
      .flatMap(({ requests }) => requests.filter((request) => counts(...request)))
      .map(([beginMs, endMs]) => endMs - beginMs)
      .sort((one, other) => one - other)
    this.result.turnMs = longest?.cpuMs
    this.result.turnCode = longest?.code
    this.result.p99Ms = latencies[Math.floor(latencies.length * 0.99)]
    this.result.slowestMs = latencies.at(-1)
  }
}

/** Waits until the event loop of a process is idle for half of the time. */
async function settled(pid: number): Promise<void> {
  for (let round = 0; round < SETTLE_ROUNDS_MAX; round++) {
    const before = runnableMs(pid)
    await pause(SETTLE_MS)
    if (runnableMs(pid) - before < SETTLE_MS / 2) return
  }
}
