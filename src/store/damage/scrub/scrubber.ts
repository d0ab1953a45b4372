import { MqError, messageOf } from '../../../base/errors.ts'
import type { Host, Timer } from '../../../base/host.ts'
import type { SavedState } from '../../../base/saved-state.ts'
import { StateFile } from '../../../base/store-file.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../base/work-slices.ts'
import { crc32Of } from '../../../protocol/bytes/crc32.ts'
import type { ScrubSettings } from '../../store-settings.ts'

/** Rate limit cost, in bytes, of a small read at a new disk position. */
export const SEEK_COST_BYTES = 16 * 1024

/** The scrubber waits this long after a start, so that it does not slow down reconnecting clients. */
const START_DELAY_MS = 60_000
const SAVE_INTERVAL_MS = 60_000

/** Minimum rate limit pause. Shorter pauses are accumulated until they reach it. */
const PAUSE_MS_MIN = 100

/** Progress that a scrub check reports after each piece of work. */
export interface ScrubStep {
  /** The cost of this step for the rate limit, in bytes. */
  readonly bytes: number
  /** Where the check continues after a restart. */
  readonly position?: string
}

/** Reads one kind of data, and repairs or reports its damage. */
export interface ScrubCheck {
  readonly name: string
  /** @param from the last position of a pass that a restart has interrupted */
  check(from?: string): Iterable<ScrubStep> | AsyncIterable<ScrubStep>
}

interface Progress {
  /** Wall clock time at which the last pass ended; 0 if no pass has ended yet. */
  readonly lastPassEndMs: number
  /** Name of the check that is under way. */
  readonly name?: string
  readonly position?: string | undefined
}

/** Status of the scrubber. Its counters start at 0 when the store opens. */
export interface ScrubStatus extends Pick<Progress, 'lastPassEndMs'> {
  readonly isEnabled: boolean
  readonly isRunning: boolean
  readonly checkedBytes: number
  readonly passCount: number
  /** Why a check could not be completed in its last pass. */
  readonly failure: string | undefined
}

export const SCRUB_FILE = new StateFile<Progress>('ternmq/scrub', {
  about: 'how far the scrubber has come',
  detectedBy: 'checksums',
  repairedFrom: 'scratch',
  backup: 'leftOut',
  removedBy: 'logReset',
  codec: { encode, decode },
})

/** Runs checks of the whole store in the background, one after the other, within a rate limit. */
export class Scrubber {
  readonly #host: Pick<Host, 'clock' | 'log'>
  readonly #settings: ScrubSettings
  readonly #file: SavedState<Progress>
  readonly #failures = new Map<string, string>()
  #checks: readonly ScrubCheck[] = []
  #progress: Progress = { lastPassEndMs: 0 }
  #savedMs = 0
  #checkedBytes = 0
  #passCount = 0
  #pendingPauseMs = 0
  #pass: Promise<void> | undefined
  #timer: Timer | undefined
  /** Ends the scrubber's current rate limit pause early. */
  #wake: (() => void) | undefined
  #ignoresRateLimit = false
  #isStopped = false

  constructor(
    host: Pick<Host, 'clock' | 'disk' | 'log'>,
    rootDir: string,
    settings: ScrubSettings | undefined,
  ) {
    this.#host = host
    this.#settings = settings ?? { bytesPerSecond: 0, intervalMs: 0 }
    this.#file = SCRUB_FILE.in(host.disk, rootDir)
  }

  get status(): ScrubStatus {
    const [failure] = this.#failures.values()
    return {
      isEnabled: this.#settings.bytesPerSecond > 0,
      isRunning: this.#pass !== undefined,
      checkedBytes: this.#checkedBytes,
      passCount: this.#passCount,
      lastPassEndMs: this.#progress.lastPassEndMs,
      failure,
    }
  }

  /** Adds a check, or replaces the one with the same name. Checks run in reverse order of their addition. */
  add(check: ScrubCheck): void {
    this.#checks = [check, ...this.#checks.filter(({ name }) => name !== check.name)]
  }

  start(): void {
    try {
      this.#progress = this.#file.read() ?? this.#progress
    } catch (error) {
      this.#host.log.warn(
        { error: messageOf(error) },
        'the position of the scrubber is unreadable; beginning again',
      )
    }
    this.#scheduleNextPass()
  }

  /** Checks everything now, without the rate limit. */
  async runPass(): Promise<void> {
    while (this.#pass) {
      this.#ignoresRateLimit = true
      this.#wake?.()
      await this.#pass
    }
    this.#ignoresRateLimit = true
    this.#progress = { lastPassEndMs: this.#progress.lastPassEndMs }
    await this.#beginPass()
  }

  /** Resolves when the current step has ended. */
  async stop(): Promise<void> {
    if (this.#pass) this.#saveProgress()
    this.#isStopped = true
    this.#timer?.cancel()
    this.#wake?.()
    await this.#pass
  }

  #scheduleNextPass(): void {
    const { clock } = this.#host
    const { bytesPerSecond, intervalMs } = this.#settings
    if (bytesPerSecond === 0 || this.#isStopped) return
    const { lastPassEndMs, name } = this.#progress
    const dueInMs = name === undefined ? Math.min(lastPassEndMs - clock.nowMs(), 0) + intervalMs : 0
    this.#timer = clock.after(Math.max(dueInMs, START_DELAY_MS), () => void this.#beginPass())
  }

  #beginPass(): Promise<void> {
    this.#timer?.cancel()
    this.#pass = this.#runChecks().then(() => {
      this.#pass = undefined
      this.#ignoresRateLimit = false
      this.#scheduleNextPass()
    })
    return this.#pass
  }

  async #runChecks(): Promise<void> {
    const { clock, log } = this.#host
    const { name, position } = this.#progress
    const first = this.#checks.findIndex((check) => check.name === name)
    this.#savedMs = clock.monoMs()
    for (const check of this.#checks.slice(Math.max(first, 0))) {
      try {
        if (!this.#isStopped) await this.#runCheck(check, check.name === name ? position : undefined)
        this.#failures.delete(check.name)
      } catch (error) {
        if (this.#isStopped) return
        this.#failures.set(check.name, `${check.name}: ${messageOf(error)}`)
        log.error({ check: check.name, error: messageOf(error) }, 'the scrubber could not complete a check')
      }
    }
    if (this.#isStopped) return
    this.#passCount++
    this.#progress = { lastPassEndMs: clock.nowMs() }
    this.#saveProgress()
  }

  async #runCheck(check: ScrubCheck, from: string | undefined): Promise<void> {
    const { clock } = this.#host
    const slices = new WorkSlices(clock, undefined, true)
    const { lastPassEndMs } = this.#progress
    const { name } = check
    this.#progress = { lastPassEndMs, name, position: from }
    for await (const { bytes, position } of check.check(from)) {
      if (this.#isStopped) return
      this.#checkedBytes += bytes
      if (position !== undefined) this.#progress = { lastPassEndMs, name, position }
      if (clock.monoMs() - this.#savedMs >= SAVE_INTERVAL_MS) this.#saveProgress()
      if (!this.#ignoresRateLimit) this.#pendingPauseMs += (bytes * 1000) / this.#settings.bytesPerSecond
      if (this.#pendingPauseMs >= PAUSE_MS_MIN) await this.#pause()
      else if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (this.#isStopped) return
    }
  }

  async #pause(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve
      this.#timer = this.#host.clock.after(Math.ceil(this.#pendingPauseMs), resolve)
    })
    this.#timer?.cancel()
    this.#pendingPauseMs = 0
  }

  #saveProgress(): void {
    this.#savedMs = this.#host.clock.monoMs()
    try {
      this.#file.replaceSync(this.#progress)
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not save the position of the scrubber')
    }
  }
}

function encode(progress: Progress): Buffer {
  const json = JSON.stringify(progress)
  return Buffer.from(`${json}\n${crc32Of(Buffer.from(json))}\n`)
}

function decode(content: Buffer): Progress {
  const [json = '', crc] = content.toString().split('\n')
  if (crc !== String(crc32Of(Buffer.from(json))))
    throw new MqError('storeUnreadable', 'the position of the scrubber has a wrong checksum')
  return JSON.parse(json)
}
