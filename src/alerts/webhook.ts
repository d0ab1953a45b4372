import type { Clock } from '../base/host.ts'
import type { HttpPost, PostResponse } from '../base/http-client.ts'
import type { AlertNotice } from './notice.ts'
import type { WebhookFormat } from './webhook-formats.ts'

const TIMEOUT_MS = 10_000
const PAUSE_MS_MAX = 3_600_000

interface WebhookParts {
  readonly clock: Clock
  readonly url: URL
  readonly format: WebhookFormat
  readonly post: HttpPost
}

/** Posts notices to the webhook, without retries. The URL is secret, so results never quote an error or a response. */
export class Webhook {
  failedCount = 0
  /** Why the last delivery failed. Undefined if it succeeded. */
  failure: string | undefined
  readonly #parts: WebhookParts
  readonly #runningRequests = new Set<AbortController>()
  #pauseEndMs = 0

  constructor(parts: WebhookParts) {
    this.#parts = parts
  }

  get batchMax(): number {
    return this.#parts.format.batchMax
  }

  /** The remaining time of the pause that the receiver requested with `Retry-After`. */
  get pauseMs(): number {
    return Math.max(Math.ceil(this.#pauseEndMs - this.#parts.clock.monoMs()), 0)
  }

  /**
   * Posts the notices once.
   * @returns why the delivery failed, or undefined on success
   */
  async send(notices: readonly AlertNotice[]): Promise<string | undefined> {
    const { clock, format, post, url } = this.#parts
    if (this.pauseMs > 0)
      return `the receiver has asked for a pause, which ends in ${Math.ceil(this.pauseMs / 1000)} s`
    const attempt = new AbortController()
    const timer = clock.after(TIMEOUT_MS, () => attempt.abort(`no response within ${TIMEOUT_MS / 1000} s`))
    this.#runningRequests.add(attempt)
    const failure = await post(url, JSON.stringify(format.body(notices)), attempt.signal).then(
      (posted) => {
        const refusal = rejectionReasonOf(posted, format)
        if (refusal !== undefined && posted.retryAfter)
          this.#pauseEndMs = clock.monoMs() + pauseMsOf(posted.retryAfter, clock.nowMs())
        return refusal
      },
      (error: unknown) => (attempt.signal.aborted ? String(attempt.signal.reason) : failureOf(error)),
    )
    this.#runningRequests.delete(attempt)
    timer.cancel()
    if (failure !== undefined) this.failedCount++
    this.failure = failure
    return failure
  }

  /** Aborts all running deliveries. */
  abort(): void {
    for (const attempt of this.#runningRequests) attempt.abort('the broker stops')
  }
}

function rejectionReasonOf(
  { status, text }: PostResponse,
  { errorField }: WebhookFormat,
): string | undefined {
  if (status >= 300 && status < 400)
    return `HTTP status ${status}. Redirects are not followed: use the final URL`
  if (status < 200 || status >= 300) return `HTTP status ${status}`
  if (!errorField) return undefined
  const code = new RegExp(`"${errorField}"\\s*:\\s*(-?\\d{1,10})`).exec(text)?.[1]
  if (code === undefined) return `the response has no ${errorField}: check the URL and alertFormat`
  return code !== '0' ? `the response has ${errorField} ${code}` : undefined
}

/** Converts a `Retry-After` value, in seconds or as a date, to milliseconds (RFC 9110, 10.2.3). */
function pauseMsOf(retryAfter: string, nowMs: number): number {
  const ms = /^\d+(\.\d+)?$/.test(retryAfter) ? Number(retryAfter) * 1000 : Date.parse(retryAfter) - nowMs
  return Math.min(ms || 0, PAUSE_MS_MAX)
}

/** Describes a network error only by its code, such as ENOTFOUND, because its message would reveal the host. */
function failureOf(error: unknown): string {
  const code: unknown = Reflect.get(Object(error), 'code')
  return `the request failed${typeof code === 'string' ? ` with ${code}` : ''}`
}
