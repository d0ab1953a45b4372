import { messageOf } from '../../base/errors.ts'
import type { Clock, Disk, Logger } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import { PastAlerts } from './past-alerts.ts'
import { Sampler } from './sampler.ts'
import { TrendFile } from './trend-file.ts'
import { TRENDS_FOLDER } from './trend-settings.ts'
import { TrendStore } from './trend-store.ts'

const SAVE_MS_MIN = 60_000

/** Limit on the average write rate of the history file, so that a large history is saved less often. */
const SAVED_BYTES_PER_MS = 32

/** If the clock is set back by less than this, sampling pauses until the clock has caught up. */
const CLOCK_SETBACK_SECONDS_MAX = 120

export interface RecorderParts {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Logger
  readonly config: { readonly historyBytesMax: number; readonly storePathRootDir: string }
  /** Returns the current broker. Undefined while the broker starts or restarts. */
  readonly broker: () => Broker | undefined
}

/** Samples this process's broker, and saves the history file. Logs failures. Only one call may run at a time. */
export class TrendRecorder {
  readonly trendStore: TrendStore
  readonly alerts = new PastAlerts()
  readonly #parts: RecorderParts
  readonly #slices: WorkSlices
  readonly #file: TrendFile
  /** The last error of each action, kept so that only a changed error is logged as a warning. */
  readonly #errors = new Map<string, string>()
  #sampler: Sampler | undefined
  /** Monotonic time of the last sample. */
  #sampledMs: number
  #savedMs: number
  #isChanged = false

  /** @param startedMs the monotonic time at which the broker's counters started */
  constructor(parts: RecorderParts, startedMs: number) {
    const { clock, config, disk } = parts
    this.#parts = parts
    this.#slices = new WorkSlices(clock, 4096)
    this.trendStore = new TrendStore(config.historyBytesMax)
    const dir = TRENDS_FOLDER.pathIn(config.storePathRootDir)
    this.#file = new TrendFile({
      disk,
      dir,
      slices: this.#slices,
      book: this.trendStore,
      alerts: this.alerts,
    })
    this.#sampledMs = startedMs
    this.#savedMs = startedMs
  }

  load(): Promise<void> {
    return this.#runAndLogFailure('read', async () => {
      const damagedBytes = await this.#file.load()
      if (damagedBytes > 0) this.#parts.log.warn({ damagedBytes }, 'a damaged part of the history is skipped')
    })
  }

  async sample(): Promise<void> {
    const { trendStore } = this
    const { clock } = this.#parts
    const [broker, monoMs, nowMs] = [this.#parts.broker(), clock.monoMs(), clock.nowMs()]
    const at = Math.floor(nowMs / 1000 / trendStore.sampleSeconds) * trendStore.sampleSeconds
    const behind = trendStore.state.sampledAt - at
    if (behind >= 0 && behind < CLOCK_SETBACK_SECONDS_MAX) return
    const spanMs = monoMs - this.#sampledMs
    this.#sampledMs = monoMs
    if (!broker) return
    const sampler = this.#sampler?.broker === broker ? this.#sampler : new Sampler(broker, trendStore)
    this.#sampler = sampler
    this.#isChanged = true
    this.alerts.recordOpenAlerts([...broker.ownAlerts.open, ...broker.alerts.open], nowMs)
    await this.#runAndLogFailure('record', async () => {
      await this.#inSlices(trendStore.begin(at))
      const facts = await sampler.sample().catch((error: unknown) => {
        // Ignore the error if the sample failed because the broker was closed.
        if (broker.store.isOpen) throw error
      })
      if (facts) await this.#inSlices(trendStore.finish({ ...facts, spanMs }))
    })
  }

  get saveEveryMs(): number {
    return Math.max(SAVE_MS_MIN, this.trendStore.sizeBytes / SAVED_BYTES_PER_MS)
  }

  get isSaveDue(): boolean {
    return this.#parts.clock.monoMs() - this.#savedMs >= this.saveEveryMs
  }

  async save(): Promise<void> {
    if (!this.#isChanged) return
    this.#isChanged = false
    this.#savedMs = this.#parts.clock.monoMs()
    await this.#runAndLogFailure('save', () => this.#file.save())
  }

  async #inSlices(steps: Generator<void>): Promise<void> {
    while (!steps.next().done) if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
  }

  async #runAndLogFailure(action: string, run: () => Promise<void>): Promise<void> {
    try {
      await run()
      this.#errors.delete(action)
    } catch (cause) {
      const error = messageOf(cause)
      const level = error === this.#errors.get(action) ? 'debug' : 'warn'
      this.#parts.log[level]({ error }, `could not ${action} the history; messages are not affected`)
      this.#errors.set(action, error)
    }
  }
}
