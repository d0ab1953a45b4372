import { MqError } from '../../base/errors.ts'
import { durationMsOf } from '../../base/written/amounts.ts'

/** RocketMQ's default of `messageDelayLevel`. */
export const DELAY_LEVELS_DEFAULT = '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h'

/** Delays of messages by level. Levels begin at 1. */
export class DelayLevels {
  readonly #delaysMs: readonly number[]

  /** @throws MqError badSetting when a level is not a whole number followed by s, m, h or d */
  constructor(text: string = DELAY_LEVELS_DEFAULT) {
    this.#delaysMs = text.trim().split(/\s+/).map(delayMsOf)
  }

  get levelMax(): number {
    return this.#delaysMs.length
  }

  /**
   * Delay of a level in ms. Levels above the highest count as the highest
   * (docs/protocol/semantics.md#delay-levels).
   */
  delayMs(level: number): number {
    return this.#delaysMs[Math.min(level, this.levelMax) - 1] ?? 0
  }
}

/** The delay in seconds between a store time and a due time. Undefined if no delay level could produce it. */
export function delaySecondsOf(dueMs: number, storedMs: number): number | undefined {
  const seconds = (dueMs - storedMs) / 1000
  return Number.isSafeInteger(dueMs) && Number.isInteger(seconds) && seconds >= 0 ? seconds : undefined
}

/**
 * Replaces some delays in a value of `messageDelayLevel`.
 * @param secondsByQueue new delays by queue id; queue 0 holds level 1
 */
export function withDelays(text: string, secondsByQueue: ReadonlyMap<number, number | undefined>): string {
  const levels: (string | undefined)[] = text.trim().split(/\s+/)
  for (const [queueId, seconds] of secondsByQueue) if (seconds !== undefined) levels[queueId] = `${seconds}s`
  return Array.from(levels, (level) => level ?? levels.at(-1)).join(' ')
}

function delayMsOf(text: string): number {
  // Accept only the forms that RocketMQ accepts, because it may open the store with the same settings file.
  const ms = /^\d+[smhd]$/.test(text) ? durationMsOf(text) : undefined
  if (ms === undefined || !Number.isSafeInteger(ms))
    throw new MqError(
      'badSetting',
      `messageDelayLevel: "${text}" is not a delay. Use a whole number with s, m, h or d, such as 30s`,
    )
  return ms
}
