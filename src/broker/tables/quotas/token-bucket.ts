/**
 * Token bucket with the capacity of one second. A request may take more tokens than there are: the
 * bucket is then in debt, and no request passes until the debt is paid. Has no clock: the time is
 * passed to each call.
 */
export class TokenBucket {
  readonly perSecond: number
  #tokens: number
  #lastRefillMs: number

  constructor(perSecond: number, nowMs: number) {
    this.perSecond = perSecond
    this.#tokens = perSecond
    this.#lastRefillMs = nowMs
  }

  /** Returns the milliseconds until a request may pass; 0 if one may pass now. */
  waitMs(nowMs: number): number {
    this.#refill(nowMs)
    return this.#tokens >= 1 ? 0 : Math.ceil((1 - this.#tokens) * (1000 / this.perSecond))
  }

  take(count: number): void {
    this.#tokens -= count
  }

  /** Whether the bucket is full, as a new one is. */
  isFull(nowMs: number): boolean {
    this.#refill(nowMs)
    return this.#tokens >= this.perSecond
  }

  #refill(nowMs: number): void {
    if (nowMs <= this.#lastRefillMs) return
    const grown = this.#tokens + ((nowMs - this.#lastRefillMs) / 1000) * this.perSecond
    this.#tokens = Math.min(this.perSecond, grown)
    this.#lastRefillMs = nowMs
  }
}
