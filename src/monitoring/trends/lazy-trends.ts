import { messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import type { TrendSubject, Trends } from '../../broker/admin/reports/trends.ts'
import type { Alert } from '../../protocol/body/alerts.ts'
import type { Trend, TrendRange } from '../../protocol/body/trends.ts'
import type { RecorderParts, TrendRecorder } from './trend-recorder.ts'
import { SAMPLE_SECONDS_MIN } from './trend-settings.ts'

/** A timer may fire slightly early by the wall clock. */
const LATE_MS = 50

/** A stop waits so long for the file. */
const STOP_MS_MAX = 1000

/** Records the history, and loads its code and its file for the first sample. It outlasts changes of the broker's role. */
export class LazyTrends implements Trends {
  readonly #parts: RecorderParts
  #recorder: Promise<TrendRecorder> | undefined
  /** Resolves when the samples and saves so far have ended. */
  #work: Promise<void> = Promise.resolve()
  #timer: Timer | undefined
  #startedMs: number
  #isStopped = false

  constructor(parts: RecorderParts) {
    this.#parts = parts
    this.#startedMs = parts.clock.monoMs()
  }

  async read(subject: TrendSubject, range: TrendRange): Promise<Trend> {
    return (await this.#loaded()).book.read(subject, range, Math.floor(this.#parts.clock.nowMs() / 1000))
  }

  async endedAlerts(): Promise<readonly Alert[]> {
    return (await this.#loaded()).alerts.all.filter(({ endedMs }) => endedMs !== undefined)
  }

  start(): void {
    this.#startedMs = this.#parts.clock.monoMs()
    this.#plan(SAMPLE_SECONDS_MIN, SAMPLE_SECONDS_MIN * 1000)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    if (!this.#recorder) return
    await new Promise<void>((resolve) => {
      const timer = this.#parts.clock.after(STOP_MS_MAX, resolve)
      void this.#run((recorder) => recorder.save()).then(() => {
        timer.cancel()
        resolve()
      })
    })
  }

  /** All brokers sample at the same multiples of the wall clock, so that their figures can be added. */
  #plan(seconds: number, afterMs = 0): void {
    const { clock } = this.#parts
    if (this.#isStopped) return
    const delayMs = afterMs + seconds * 1000 - ((clock.nowMs() + afterMs) % (seconds * 1000)) + LATE_MS
    this.#timer = clock.after(delayMs, () => {
      void this.#run(async (recorder) => {
        await recorder.sample()
        if (recorder.isSaveDue) await recorder.save()
        this.#plan(recorder.book.sampleSeconds)
      })
    })
  }

  #run(job: (recorder: TrendRecorder) => Promise<void>): Promise<void> {
    this.#work = this.#work
      .then(async () => job(await this.#loaded()))
      .catch((error: unknown) => this.#parts.log.warn({ error: messageOf(error) }, 'the history has stopped'))
    return this.#work
  }

  #loaded(): Promise<TrendRecorder> {
    this.#recorder ??= this.#load()
    return this.#recorder
  }

  async #load(): Promise<TrendRecorder> {
    const { TrendRecorder } = await import('./trend-code.ts')
    const recorder = new TrendRecorder(this.#parts, this.#startedMs)
    await recorder.load()
    if (!this.#isStopped) await recorder.sample()
    return recorder
  }
}
