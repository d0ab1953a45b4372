import { copiedString } from '../../../base/own-memory.ts'
import { keyOf, QuotaRates } from './quota-rates.ts'
import { parseQuotaRules, type QuotaDirection, type QuotaKind } from './quota-rules.ts'
import { TokenBucket } from './token-bucket.ts'

/** Client, group and topic of a request, as far as they are known. */
export interface QuotaSubject {
  readonly client?: string | undefined
  readonly group?: string | undefined
  readonly topic?: string | undefined
}

/** At this number of token buckets, the full (idle) ones are deleted. */
const BUCKETS_MAX = 10_000

/** Client, group and topic names are cut to this length, so invalid longer ones can share a token bucket. */
const NAME_LENGTH_MAX = 1024

interface Buckets {
  readonly messages: TokenBucket | undefined
  readonly bytes: TokenBucket | undefined
}

const QUOTA_KINDS: readonly QuotaKind[] = ['client', 'group', 'topic']

/**
 * Limits the messages and bytes that clients, groups and topics may send and fetch per second
 * (setting `quotas`). Has no clock: the time is passed to each call. Callers check `has` first, so
 * that quotas cost nothing when there are no rules.
 */
export class Quotas {
  #rates = new QuotaRates([])
  readonly #buckets = new Map<string, Buckets>()
  readonly #limitedDirections = new Set<QuotaDirection>()
  readonly #listeners: (() => void)[] = []

  /**
   * Replaces all rules. New buckets are full.
   * @throws MqError badSetting
   */
  setRules(text: string): void {
    const rules = parseQuotaRules(text)
    this.#rates = new QuotaRates(rules)
    this.#buckets.clear()
    this.#limitedDirections.clear()
    for (const { direction } of rules) this.#limitedDirections.add(direction)
    for (const callback of this.#listeners) callback()
  }

  /** Calls `callback` when the rules have changed. */
  onChange(callback: () => void): void {
    this.#listeners.push(callback)
  }

  /** Whether any quota rule limits this direction (sending or fetching). */
  has(direction: QuotaDirection): boolean {
    return this.#limitedDirections.has(direction)
  }

  /** Returns the milliseconds until all quotas for `subject` allow a request; 0 if they do now. */
  waitMs(direction: QuotaDirection, subject: QuotaSubject, nowMs: number): number {
    let waitMs = 0
    for (const kind of QUOTA_KINDS) {
      const buckets = this.#bucketsOf(direction, kind, subject[kind], nowMs)
      if (!buckets) continue
      waitMs = Math.max(waitMs, buckets.messages?.waitMs(nowMs) ?? 0, buckets.bytes?.waitMs(nowMs) ?? 0)
    }
    return waitMs
  }

  /** Charges messages to the quotas of `subject`. */
  charge(
    direction: QuotaDirection,
    subject: QuotaSubject,
    passed: { messages: number; bytes: number; nowMs: number },
  ): void {
    for (const kind of QUOTA_KINDS) {
      const buckets = this.#bucketsOf(direction, kind, subject[kind], passed.nowMs)
      buckets?.messages?.take(passed.messages)
      buckets?.bytes?.take(passed.bytes)
    }
  }

  #bucketsOf(
    direction: QuotaDirection,
    kind: QuotaKind,
    name: string | undefined,
    nowMs: number,
  ): Buckets | undefined {
    if (name === undefined) return undefined
    const key = keyOf(direction, kind, name.slice(0, NAME_LENGTH_MAX))
    const known = this.#buckets.get(key)
    if (known) return known
    const rule = this.#rates.get(key)
    if (!rule) return undefined
    if (this.#buckets.size >= BUCKETS_MAX) this.#deleteIdle(nowMs)
    const bucketOf = (perSecond: number) =>
      Number.isFinite(perSecond) ? new TokenBucket(perSecond, nowMs) : undefined
    const created = { messages: bucketOf(rule.messages), bytes: bucketOf(rule.bytes) }
    this.#buckets.set(copiedString(key), created)
    return created
  }

  #deleteIdle(nowMs: number): void {
    for (const [key, { messages, bytes }] of this.#buckets) {
      if ((messages?.isFull(nowMs) ?? true) && (bytes?.isFull(nowMs) ?? true)) this.#buckets.delete(key)
    }
    // If all buckets are in use, delete the oldest ones, so that this cleanup runs rarely.
    for (const key of this.#buckets.keys()) {
      if (this.#buckets.size <= BUCKETS_MAX * 0.9) break
      this.#buckets.delete(key)
    }
  }
}

/** Returns the error text for an exceeded quota. RocketMQ's clients recognize it by its first word. */
export function quotaExceeded({ client, group, topic }: QuotaSubject): string {
  const names = [client && `client ${client}`, group && `group ${group}`, topic && `topic ${topic}`]
  return `[FLOW_CONTROL]quota exceeded for ${names.filter(Boolean).join(', ').slice(0, 300)}`
}
