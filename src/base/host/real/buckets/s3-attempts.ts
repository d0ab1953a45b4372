import type { RequestKind } from '../../../bucket.ts'
import type { Clock, Random } from '../../../host.ts'
import type { S3Account } from './s3-account.ts'
import type { S3Problem } from './s3-problems.ts'

/** A consumer waits for a `get`. A server syncs a large object before it responds to a `put`. */
const FIRST_ATTEMPTS = {
  get: { idleMs: 4000, backoffMs: 50 },
  list: { idleMs: 15_000, backoffMs: 100 },
  delete: { idleMs: 15_000, backoffMs: 100 },
  put: { idleMs: 15_000, backoffMs: 100 },
} as const
const ATTEMPTS_MAX = 6
const PAUSE_MS_MAX = 20_000
/** Each timeout triples the next one, up to this. An attempt must end within the lease of a backup. */
const IDLE_MS_MAX = 108_000
/** A broker gives up after a timeout of this length. */
const LAST_IDLE_MS = 30_000
const PATIENCE_MS = 300_000
/** Shorter delays are not shown. */
const QUIET_MS = 1000
const NOTICE_MS = 5000

/** Lets the requests of a command continue for minutes. All buckets of the command share it. */
export interface Patience {
  readonly notify: (text: string) => void
  noticeMs?: number
  /** Until then, a failed connection more likely means a wrong address than an outage. */
  hasResponse?: boolean
  /** After one request has used up its time, no other does, so that the command ends soon. */
  isOver?: boolean
}

export interface AttemptParts {
  readonly account: S3Account
  readonly clock: Clock
  readonly random: Random
  /** A broker has none. */
  readonly patience: Patience | undefined
}

/** Decides whether and when one request is repeated. */
export class Attempts {
  failureCount = 0
  /** The longest time without progress, for the next attempt. */
  idleMs: number
  readonly #parts: AttemptParts
  readonly #backoffMs: number
  readonly #startMs: number
  #failedMs: number | undefined
  #singleRetries = 0

  constructor(parts: AttemptParts, kind: RequestKind) {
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
    const leftMs = this.#failedMs + PATIENCE_MS - nowMs
    if (patience && leftMs <= 0) patience.isOver = true
    const isPatient = patience && !patience.isOver && (patience.hasResponse || problem.remedy === 'wait')
    if (!this.#canHelp(problem, Boolean(isPatient))) return undefined
    if (problem.remedy === 'wait') this.idleMs = Math.min(this.idleMs * 3, IDLE_MS_MAX)
    const backoffMs = Math.min(this.#backoffMs * 2 ** (this.failureCount - 1), PAUSE_MS_MAX)
    const askedMs = Math.min(problem.pauseMs, isPatient ? leftMs : PAUSE_MS_MAX)
    const pauseMs = Math.max(backoffMs * (0.5 + random.u32() / 2 ** 33), askedMs)
    const isDue = nowMs + pauseMs - this.#startMs >= QUIET_MS && nowMs >= (patience?.noticeMs ?? nowMs)
    if (isPatient && isDue) {
      patience.noticeMs = nowMs + NOTICE_MS
      const [pause, left] = [pauseMs, leftMs].map((ms) => Math.ceil(ms / 1000))
      patience.notify(`${text}. Trying again in ${pause} s, and for up to ${left} s`)
    }
    return pauseMs
  }

  #canHelp({ remedy }: S3Problem, isPatient: boolean): boolean {
    if (remedy === 'none' || (!isPatient && this.failureCount >= ATTEMPTS_MAX)) return false
    if (remedy === 'newKeys') return this.#parts.account.renew()
    if (isPatient || remedy === 'retry') return true
    return remedy === 'wait'
      ? this.idleMs < LAST_IDLE_MS
      : remedy === 'retryOnce' && this.#singleRetries++ === 0
  }
}
