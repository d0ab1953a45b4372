import { MqError } from '../../../../base/errors.ts'
import { linearPattern } from '../../../../base/host/real/linear-pattern.ts'
import { setNewest } from '../../../../base/newest.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { topicNamesOf, topicOf } from '../kafka-topic.ts'
import { isVisible } from '../partitions.ts'
import { Refusal } from '../refusal.ts'

/** While topics keep changing, a pattern is matched at most this often. */
const SCAN_INTERVAL_MS = 1000

/** Results that are kept. The one unused for longest goes first. */
const PATTERNS_MAX = 256

interface Scan {
  readonly version: string
  readonly matches: Promise<readonly string[]>
  /** Infinite while it runs. */
  endedMs: number
}

/** Finds the topics of subscriptions by regular expression. Members with the same pattern share the work. */
export class TopicPatterns {
  readonly #broker: Broker
  readonly #scans = new Map<string, Scan>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * @returns stored names, regardless of permissions
   * @throws Refusal if the pattern is invalid
   */
  matchesOf(pattern: string): Promise<readonly string[]> {
    const { catalogue, host, topics } = this.#broker
    const version = `${topics.dataVersion.counter} ${catalogue.position.revision}`
    const known = this.#scans.get(pattern)
    const isFresh =
      known && (known.version === version || host.clock.monoMs() < known.endedMs + SCAN_INTERVAL_MS)
    const scan = isFresh ? known : this.#begin(pattern, version)
    setNewest(this.#scans, pattern, scan, PATTERNS_MAX)
    return scan.matches
  }

  #begin(pattern: string, version: string): Scan {
    const matches = this.#match(compiled(pattern)).finally(() => {
      scan.endedMs = this.#broker.host.clock.monoMs()
    })
    const scan: Scan = { version, matches, endedMs: Number.POSITIVE_INFINITY }
    return scan
  }

  async #match(isMatch: (name: string) => boolean): Promise<string[]> {
    const slices = new WorkSlices(this.#broker.host.clock, Number.POSITIVE_INFINITY)
    const matches: string[] = []
    for (const stored of topicNamesOf(this.#broker)) {
      if (slices.isDue(STEPS_PER_READING)) await slices.pause()
      const name = kafkaTopicOf(stored)
      const topic = name !== undefined && isMatch(name) && topicOf(this.#broker, stored)
      if (topic && isVisible(topic)) matches.push(stored)
    }
    return matches.sort()
  }
}

function compiled(pattern: string): (name: string) => boolean {
  try {
    return linearPattern(pattern)
  } catch (error) {
    if (!(error instanceof MqError) || error.kind !== 'invalidParameter') throw error
    const message = `invalid regular expression ${pattern.slice(0, 200)}: ${error.message.slice(0, 200)}`
    throw new Refusal(ErrorCode.INVALID_REGULAR_EXPRESSION, message)
  }
}
