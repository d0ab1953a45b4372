import type { Clock } from '../base/host.ts'
import type { Post, Posted } from '../base/http-client.ts'
import type { Notice } from './notice.ts'
import type { WebhookFormat } from './webhook-formats.ts'

const TIMEOUT_MS = 10_000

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

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get batchMax(): number {
    return this.#parts.format.batchMax
  }

  /** @returns why the receiver has not accepted them; undefined if it has */
  async send(notices: readonly Notice[]): Promise<string | undefined> {
    const { clock, format, post, url } = this.#parts
    const attempt = new AbortController()
    const timer = clock.after(TIMEOUT_MS, () => attempt.abort(`no response within ${TIMEOUT_MS / 1000} s`))
    this.#attempts.add(attempt)
    const failure = await post(url, JSON.stringify(format.body(notices)), attempt.signal).then(
      (posted) => refusalOf(posted, format),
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
  const code = errorField && new RegExp(`"${errorField}"\\s*:\\s*(-?\\d{1,10})`).exec(text)?.[1]
  return code && code !== '0' ? `the response has ${errorField} ${code}` : undefined
}

/** Messages of errors name the host. Their codes, such as ENOTFOUND or CERT_HAS_EXPIRED, do not. */
function failureOf(error: unknown): string {
  const code: unknown = Reflect.get(Object(error), 'code')
  return `the request failed${typeof code === 'string' ? ` with ${code}` : ''}`
}
