import { messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import type { TrendSubject, Trends } from '../../broker/admin/reports/trends.ts'
import type { Alert } from '../../protocol/body/alerts.ts'
import type { Trend, TrendRange } from '../../protocol/body/trends.ts'
import type { RecorderParts, TrendRecorder } from './trend-recorder.ts'
import { SAMPLE_SECONDS_MIN } from './trend-settings.ts'

/** Added to each sampling delay, because a timer may fire slightly early by the wall clock. */
const TIMER_SLACK_MS = 50

/** How long shutdown waits for the history file to be saved. */
const STOP_MS_MAX = 1000

/** Records the metrics history, and loads its code and file on first use. Survives role changes of the broker. */
export class LazyTrends implements Trends {
  readonly #parts: RecorderParts
  #recorder: Promise<TrendRecorder> | undefined
  /** Resolves when all samples and saves queued so far have finished. */
  #work: Promise<void> = Promise.resolve()
  #timer: Timer | undefined
  #startedMs: number
  #isStopped = false

  constructor(parts: RecorderParts) {
    this.#parts = parts
    this.#startedMs = parts.clock.monoMs()
  }

  async read(subject: TrendSubject, range: TrendRange): Promise<Trend> {
    return (await this.#ensureRecorder()).trendStore.read(
      subject,
      range,
      Math.floor(this.#parts.clock.nowMs() / 1000),
    )
  }

  async endedAlerts(): Promise<readonly Alert[]> {
    return (await this.#ensureRecorder()).alerts.all.filter(({ endedMs }) => endedMs !== undefined)
  }

  start(): void {
    this.#startedMs = this.#parts.clock.monoMs()
    this.#scheduleSample(SAMPLE_SECONDS_MIN, SAMPLE_SECONDS_MIN * 1000)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    if (!this.#recorder) return
    await new Promise<void>((resolve) => {
      const timer = this.#parts.clock.after(STOP_MS_MAX, resolve)
      void this.#enqueue((recorder) => recorder.save()).then(() => {
        timer.cancel()
        resolve()
      })
    })
  }

  /** Schedules the next sample at a multiple of `seconds` on the wall clock, so that brokers' samples can be summed. */
  #scheduleSample(seconds: number, afterMs = 0): void {
    const { clock } = this.#parts
    if (this.#isStopped) return
    const delayMs = afterMs + seconds * 1000 - ((clock.nowMs() + afterMs) % (seconds * 1000)) + TIMER_SLACK_MS
    this.#timer = clock.after(delayMs, () => {
      void this.#enqueue(async (recorder) => {
        await recorder.sample()
        if (recorder.isSaveDue) await recorder.save()
        this.#scheduleSample(recorder.trendStore.sampleSeconds)
      })
    })
  }

  #enqueue(job: (recorder: TrendRecorder) => Promise<void>): Promise<void> {
    this.#work = this.#work
      .then(async () => job(await this.#ensureRecorder()))
      .catch((error: unknown) => this.#parts.log.warn({ error: messageOf(error) }, 'the history has stopped'))
    return this.#work
  }

  #ensureRecorder(): Promise<TrendRecorder> {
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
