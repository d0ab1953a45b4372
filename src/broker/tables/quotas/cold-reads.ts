import type { Clock, Host } from '../../../base/host.ts'
import { isSystemGroup } from '../../../protocol/model/names.ts'
import { parseColdLimits } from './cold-limits.ts'

/** Settings for reads of old messages. The names are RocketMQ's, except `coldReadThresholds`. */
export interface ColdSettings {
  readonly coldDataFlowControlEnable: boolean
  /** Bytes of old (cold) messages that a consumer group without its own limit may read per period. */
  readonly cgColdReadThreshold: number
  /** Bytes of old (cold) messages that all consumer groups together may read per period. */
  readonly globalColdReadThreshold: number
  /** Limits of single consumer groups: `group:bytes`, joined by `;`. */
  readonly coldReadThresholds: string
  /** Size of the end of the log that is not cold, as a percentage of the machine's memory. */
  readonly accessMessageInMemoryHotRatio: number
}

/** The cold reads of one consumer group. */
interface ColdReader {
  /** Cold bytes read in the current period. */
  bytes: number
  /** Wall clock times of the first and last cold read, for tools. */
  readonly firstMs: number
  lastMs: number
  lastPeriod: number
}

const PERIOD_MS = 5000

/** A consumer group is forgotten after this many periods (a minute) without reads of old messages. */
const PERIODS_KEPT = 12

/**
 * Counts the bytes that groups read far from the end of the log, and decides when they have read
 * enough for a period (RocketMQ's ColdDataCgCtrService, without its adaptive limits).
 */
export class ColdReads {
  readonly settings: ColdSettings
  readonly #clock: Clock
  readonly #memoryBytes: number
  readonly #readers = new Map<string, ColdReader>()
  #period = 0
  #totalBytes = 0
  #limitsText = ''
  #limits: ReadonlyMap<string, number> = new Map()

  constructor(settings: ColdSettings, { clock, memoryBytes }: Pick<Host, 'clock' | 'memoryBytes'>) {
    this.#memoryBytes = memoryBytes
    this.settings = settings
    this.#clock = clock
  }

  /** The cold read limits of single consumer groups. */
  get limits(): ReadonlyMap<string, number> {
    const text = this.settings.coldReadThresholds
    if (text !== this.#limitsText) this.#limits = parseColdLimits(text)
    this.#limitsText = text
    return this.#limits
  }

  /** The cold bytes read in this period: in total, and by each group that was active in the last minute. */
  get usage(): { readonly totalBytes: number; readonly readers: ReadonlyMap<string, Readonly<ColdReader>> } {
    this.#advancePeriod()
    return { totalBytes: this.#totalBytes, readers: this.#readers }
  }

  /** Whether a message is cold at this distance from the end of the log. */
  isCold(distanceBytes: number): boolean {
    return distanceBytes > (this.#memoryBytes * this.settings.accessMessageInMemoryHotRatio) / 100
  }

  /** Counts cold messages that a group has got. */
  charge(group: string, bytes: number): void {
    if (isSystemGroup(group)) return
    this.#advancePeriod()
    const nowMs = this.#clock.nowMs()
    const reader = this.#readers.get(group) ?? { bytes: 0, firstMs: nowMs, lastMs: 0, lastPeriod: 0 }
    this.#readers.set(group, reader)
    reader.bytes += bytes
    reader.lastMs = nowMs
    reader.lastPeriod = this.#period
    this.#totalBytes += bytes
  }

  /** Whether a group must wait for the next period before it reads more cold messages. */
  isExhausted(group: string): boolean {
    this.#advancePeriod()
    const reader = this.#readers.get(group)
    if (!reader) return false
    const { cgColdReadThreshold, globalColdReadThreshold } = this.settings
    return (
      reader.bytes >= (this.limits.get(group) ?? cgColdReadThreshold) ||
      this.#totalBytes >= globalColdReadThreshold
    )
  }

  #advancePeriod(): void {
    const period = Math.floor(this.#clock.monoMs() / PERIOD_MS)
    if (period === this.#period) return
    this.#period = period
    this.#totalBytes = 0
    for (const [group, reader] of this.#readers) {
      reader.bytes = 0
      if (period - reader.lastPeriod > PERIODS_KEPT) this.#readers.delete(group)
    }
  }
}
