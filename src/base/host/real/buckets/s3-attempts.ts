import type { RequestKind } from '../../../bucket.ts'
import type { Clock, Random } from '../../../host.ts'
import type { S3Account } from './s3-account.ts'
import type { S3Problem } from './s3-problems.ts'

/** Initial timeouts and backoff by request kind: short for `get`, as a consumer waits; long for a large `put`. */
const FIRST_ATTEMPTS = {
  get: { idleMs: 4000, backoffMs: 50 },
  list: { idleMs: 15_000, backoffMs: 100 },
  delete: { idleMs: 15_000, backoffMs: 100 },
  put: { idleMs: 15_000, backoffMs: 100 },
} as const
const ATTEMPTS_MAX = 6
const PAUSE_MS_MAX = 20_000
/** Maximum idle timeout; each timeout triples the next. An attempt must end within the lease of a backup. */
const IDLE_MS_MAX = 108_000
/** A broker stops retrying an S3 request once an attempt with at least this idle timeout has timed out. */
const LAST_IDLE_MS = 30_000
const LONG_RETRY_MS = 300_000
/** A CLI command prints no retry notice for shorter delays. */
const QUIET_MS = 1000
const NOTICE_INTERVAL_MS = 5000

/** Lets a CLI command retry its requests for minutes. All buckets of the command share this state. */
export interface LongRetry {
  readonly notify: (text: string) => void
  noticeMs?: number
  /** Whether the server has ever responded. If not, a failed connection likely means a wrong address. */
  hasResponse?: boolean
  /** Set when one request has used up its retry time. The others then give up early, so the command ends soon. */
  isOver?: boolean
}

export interface RetryContext {
  readonly account: S3Account
  readonly clock: Clock
  readonly random: Random
  /** Set for CLI commands, which retry for minutes. Undefined in a broker. */
  readonly patience: LongRetry | undefined
}

/** Decides whether and when one S3 request is retried. */
export class RequestRetries {
  failureCount = 0
  /** Timeout of the next attempt: the longest time without progress. */
  idleMs: number
  readonly #parts: RetryContext
  readonly #backoffMs: number
  readonly #startMs: number
  #failedMs: number | undefined
  #retryOnceCount = 0

  constructor(parts: RetryContext, kind: RequestKind) {
    this.#parts = parts
    this.#startMs = parts.clock.monoMs()
    this.#backoffMs = FIRST_ATTEMPTS[kind].backoffMs
    this.idleMs = FIRST_ATTEMPTS[kind].idleMs
  }

  /** @returns the pause before the next attempt; undefined to give up */
  failed(problem: S3Problem, text: string): number | undefined {
    const { clock, patience, random } = this.#parts
    const nowMs = clock.monoMs()
    this.failureCount++
    this.#failedMs ??= nowMs
    const leftMs = this.#failedMs + LONG_RETRY_MS - nowMs
    if (patience && leftMs <= 0) patience.isOver = true
    const isPatient = patience && !patience.isOver && (patience.hasResponse || problem.remedy === 'wait')
    if (!this.#shouldRetry(problem, Boolean(isPatient))) return undefined
    if (problem.remedy === 'wait') this.idleMs = Math.min(this.idleMs * 3, IDLE_MS_MAX)
    const backoffMs = Math.min(this.#backoffMs * 2 ** (this.failureCount - 1), PAUSE_MS_MAX)
    const askedMs = Math.min(problem.pauseMs, isPatient ? leftMs : PAUSE_MS_MAX)
    const pauseMs = Math.max(backoffMs * (0.5 + random.u32() / 2 ** 33), askedMs)
    const isDue = nowMs + pauseMs - this.#startMs >= QUIET_MS && nowMs >= (patience?.noticeMs ?? nowMs)
    if (isPatient && isDue) {
      patience.noticeMs = nowMs + NOTICE_INTERVAL_MS
      const [pause, left] = [pauseMs, leftMs].map((ms) => Math.ceil(ms / 1000))
      patience.notify(`${text}. Trying again in ${pause} s, and for up to ${left} s`)
    }
    return pauseMs
  }

  #shouldRetry({ remedy }: S3Problem, isPatient: boolean): boolean {
    if (remedy === 'none' || (!isPatient && this.failureCount >= ATTEMPTS_MAX)) return false
    if (remedy === 'newKeys') return this.#parts.account.renew()
    if (isPatient || remedy === 'retry') return true
    return remedy === 'wait'
      ? this.idleMs < LAST_IDLE_MS
      : remedy === 'retryOnce' && this.#retryOnceCount++ === 0
  }
}
