import type { Clock } from '../base/host.ts'
import type { Post, Posted } from '../base/http-client.ts'
import type { Notice } from './notice.ts'
import type { WebhookFormat } from './webhook-formats.ts'

const TIMEOUT_MS = 10_000
const PAUSE_MS_MAX = 3_600_000

interface Parts {
  readonly clock: Clock
  readonly url: URL
  readonly format: WebhookFormat
  readonly post: Post
}

/** Single attempts to deliver notices. The URL is a secret, so no result has a text of an error or a response. */
export class Webhook {
  failedCount = 0
  /** Why the last attempt has failed. Undefined if it has not. */
  failure: string | undefined
  readonly #parts: Parts
  readonly #attempts = new Set<AbortController>()
  #pauseEndMs = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get batchMax(): number {
    return this.#parts.format.batchMax
  }

  /** What is left of the pause that the receiver has asked for. */
  get pauseMs(): number {
    return Math.max(Math.ceil(this.#pauseEndMs - this.#parts.clock.monoMs()), 0)
  }

  /** @returns why the receiver has not accepted them; undefined if it has */
  async send(notices: readonly Notice[]): Promise<string | undefined> {
    const { clock, format, post, url } = this.#parts
    if (this.pauseMs > 0)
      return `the receiver has asked for a pause, which ends in ${Math.ceil(this.pauseMs / 1000)} s`
    const attempt = new AbortController()
    const timer = clock.after(TIMEOUT_MS, () => attempt.abort(`no response within ${TIMEOUT_MS / 1000} s`))
    this.#attempts.add(attempt)
    const failure = await post(url, JSON.stringify(format.body(notices)), attempt.signal).then(
      (posted) => {
        const refusal = refusalOf(posted, format)
        if (refusal !== undefined && posted.retryAfter)
          this.#pauseEndMs = clock.monoMs() + pauseMsOf(posted.retryAfter, clock.nowMs())
        return refusal
      },
      (error: unknown) => (attempt.signal.aborted ? String(attempt.signal.reason) : failureOf(error)),
    )
    this.#attempts.delete(attempt)
    timer.cancel()
    if (failure !== undefined) this.failedCount++
    this.failure = failure
    return failure
  }

  /** Ends the attempts that are under way. */
  abort(): void {
    for (const attempt of this.#attempts) attempt.abort('the broker stops')
  }
}

function refusalOf({ status, text }: Posted, { errorField }: WebhookFormat): string | undefined {
  if (status >= 300 && status < 400)
    return `HTTP status ${status}. Redirects are not followed: use the final URL`
  if (status < 200 || status >= 300) return `HTTP status ${status}`
  if (!errorField) return undefined
  const code = new RegExp(`"${errorField}"\\s*:\\s*(-?\\d{1,10})`).exec(text)?.[1]
  if (code === undefined) return `the response has no ${errorField}: check the URL and alertFormat`
  return code !== '0' ? `the response has ${errorField} ${code}` : undefined
}

/** Retry-After has seconds or a date (RFC 9110, 10.2.3). */
function pauseMsOf(retryAfter: string, nowMs: number): number {
  const ms = /^\d+(\.\d+)?$/.test(retryAfter) ? Number(retryAfter) * 1000 : Date.parse(retryAfter) - nowMs
  return Math.min(ms || 0, PAUSE_MS_MAX)
}

/** Messages of errors name the host. Their codes, such as ENOTFOUND or CERT_HAS_EXPIRED, do not. */
function failureOf(error: unknown): string {
  const code: unknown = Reflect.get(Object(error), 'code')
  return `the request failed${typeof code === 'string' ? ` with ${code}` : ''}`
}
