import { MqError } from '../../../../base/errors.ts'
import { compileLinearPattern } from '../../../../base/host/real/linear-pattern.ts'
import { setNewest } from '../../../../base/newest.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { topicNamesOf, topicOf } from '../kafka-topic.ts'
import { isVisible } from '../partitions.ts'
import { Refusal } from '../refusal.ts'

/** While topics keep changing, a pattern is matched against all topics at most this often. */
const SCAN_INTERVAL_MS = 1000

/** Maximum number of cached pattern results. The least recently used one is evicted first. */
const PATTERNS_MAX = 256

interface PatternScan {
  readonly version: string
  readonly matches: Promise<readonly string[]>
  /** When matching the pattern against all topics ended. Infinity while that is running. */
  endedMs: number
}

/** Finds the topics that match a subscription's regular expression. Members with one pattern share the result. */
export class TopicPatterns {
  readonly #broker: Broker
  readonly #scans = new Map<string, PatternScan>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * @returns the stored names of the matching topics, regardless of permissions
   * @throws Refusal if the pattern is invalid
   */
  matchesOf(pattern: string): Promise<readonly string[]> {
    const { catalogue, host, topics } = this.#broker
    const version = `${topics.dataVersion.counter} ${catalogue.position.revision}`
    const known = this.#scans.get(pattern)
    const isFresh =
      known && (known.version === version || host.clock.monoMs() < known.endedMs + SCAN_INTERVAL_MS)
    const scan = isFresh ? known : this.#beginScan(pattern, version)
    setNewest(this.#scans, pattern, scan, PATTERNS_MAX)
    return scan.matches
  }

  #beginScan(pattern: string, version: string): PatternScan {
    const matches = this.#match(compilePattern(pattern)).finally(() => {
      scan.endedMs = this.#broker.host.clock.monoMs()
    })
    const scan: PatternScan = { version, matches, endedMs: Number.POSITIVE_INFINITY }
    return scan
  }

  async #match(isMatch: (name: string) => boolean): Promise<string[]> {
    const slices = new WorkSlices(this.#broker.host.clock, Number.POSITIVE_INFINITY)
    const matches: string[] = []
    for (const stored of topicNamesOf(this.#broker)) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      const name = kafkaTopicOf(stored)
      const topic = name !== undefined && isMatch(name) && topicOf(this.#broker, stored)
      if (topic && isVisible(topic)) matches.push(stored)
    }
    return matches.sort()
  }
}

function compilePattern(pattern: string): (name: string) => boolean {
  try {
    return compileLinearPattern(pattern)
  } catch (error) {
    if (!(error instanceof MqError) || error.kind !== 'invalidParameter') throw error
    const message = `invalid regular expression ${pattern.slice(0, 200)}: ${error.message.slice(0, 200)}`
    throw new Refusal(ErrorCode.INVALID_REGULAR_EXPRESSION, message)
  }
}
