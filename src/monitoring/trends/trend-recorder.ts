import { messageOf } from '../../base/errors.ts'
import type { Clock, Disk, Logger } from '../../base/host.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import { PastAlerts } from './past-alerts.ts'
import { Sampler } from './sampler.ts'
import { TrendBook } from './trend-book.ts'
import { TrendFile } from './trend-file.ts'
import { TRENDS_FOLDER } from './trend-settings.ts'

const SAVE_MS_MIN = 60_000

/** A large history is saved less often, to write at most this much on average. */
const SAVED_BYTES_PER_MS = 32

/** If the clock is set back by less, no sample is taken until it has caught up. */
const AWAITED_SECONDS_MAX = 120

export interface RecorderParts {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Logger
  readonly config: { readonly historyBytesMax: number; readonly storePathRootDir: string }
  /** Undefined while the broker starts, or starts again. */
  readonly broker: () => Broker | undefined
}

/** Samples the broker of this process, and keeps the file. Failures are logged. Only one call may run at a time. */
export class TrendRecorder {
  readonly book: TrendBook
  readonly alerts = new PastAlerts()
  readonly #parts: RecorderParts
  readonly #slices: WorkSlices
  readonly #file: TrendFile
  /** The last error of each action. It is logged when it changes. */
  readonly #errors = new Map<string, string>()
  #sampler: Sampler | undefined
  /** This field and the next are monotonic times. */
  #sampledMs: number
  #savedMs: number
  #isChanged = false

  /** @param startedMs the monotonic time since which the broker counts */
  constructor(parts: RecorderParts, startedMs: number) {
    const { clock, config, disk } = parts
    this.#parts = parts
    this.#slices = new WorkSlices(clock, 4096)
    this.book = new TrendBook(config.historyBytesMax)
    const dir = TRENDS_FOLDER.pathIn(config.storePathRootDir)
    this.#file = new TrendFile({ disk, dir, slices: this.#slices, book: this.book, alerts: this.alerts })
    this.#sampledMs = startedMs
    this.#savedMs = startedMs
  }

  load(): Promise<void> {
    return this.#attempt('read', async () => {
      const damagedBytes = await this.#file.load()
      if (damagedBytes > 0) this.#parts.log.warn({ damagedBytes }, 'a damaged part of the history is skipped')
    })
  }

  async sample(): Promise<void> {
    const { book } = this
    const { clock } = this.#parts
    const [broker, monoMs, nowMs] = [this.#parts.broker(), clock.monoMs(), clock.nowMs()]
    const at = Math.floor(nowMs / 1000 / book.sampleSeconds) * book.sampleSeconds
    const behind = book.state.sampledAt - at
    if (behind >= 0 && behind < AWAITED_SECONDS_MAX) return
    const spanMs = monoMs - this.#sampledMs
    this.#sampledMs = monoMs
    if (!broker) return
    const sampler = this.#sampler?.broker === broker ? this.#sampler : new Sampler(broker, book)
    this.#sampler = sampler
    this.#isChanged = true
    this.alerts.note([...broker.ownAlerts.open, ...broker.alerts.open], nowMs)
    await this.#attempt('record', async () => {
      await this.#inSlices(book.begin(at))
      const facts = await sampler.sample().catch((error: unknown) => {
        // a broker that is closed during a sample makes it fail
        if (broker.store.isOpen) throw error
      })
      if (facts) await this.#inSlices(book.finish({ ...facts, spanMs }))
    })
  }

  get saveEveryMs(): number {
    return Math.max(SAVE_MS_MIN, this.book.sizeBytes / SAVED_BYTES_PER_MS)
  }

  get isSaveDue(): boolean {
    return this.#parts.clock.monoMs() - this.#savedMs >= this.saveEveryMs
  }

  async save(): Promise<void> {
    if (!this.#isChanged) return
    this.#isChanged = false
    this.#savedMs = this.#parts.clock.monoMs()
    await this.#attempt('save', () => this.#file.save())
  }

  async #inSlices(steps: Generator<void>): Promise<void> {
    while (!steps.next().done) if (this.#slices.isDue(STEPS_PER_READING)) await this.#slices.pause()
  }

  async #attempt(action: string, run: () => Promise<void>): Promise<void> {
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
