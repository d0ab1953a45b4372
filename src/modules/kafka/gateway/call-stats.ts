import type { Clock } from '../../../base/host.ts'
import { setNewest } from '../../../base/newest.ts'
import { ProbeMarks } from '../../contract/probe-marks.ts'
import type { AnyApi } from './codec/api.ts'
import { errorNameOf } from './codec/error-code.ts'
import type { CallWatcher } from './kafka-parts.ts'
import { markOfKafkaProbe } from './kafka-probe.ts'

const REFUSED_TOPICS_MAX = 10

/** `ternmq doctor` reports a refused topic for this long. */
const REFUSED_MS_MAX = 600_000

interface Counts {
  count: number
  readonly errors: Map<string, number>
}

/** Call statistics of Kafka clients for metrics and `ternmq doctor`. They survive when a gateway is replaced. */
export class CallStats implements CallWatcher {
  /** Request and error counts, keyed by API name. */
  readonly calls = new Map<string, Counts>()
  readonly marks = new ProbeMarks()
  readonly #clock: Clock
  /** Maps each refused topic to the time of its last refusal, oldest first. */
  readonly #refusedTopicTimes = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get refusedTopics(): string[] {
    const nowMs = this.#clock.monoMs()
    return [...this.#refusedTopicTimes]
      .filter(([, atMs]) => nowMs - atMs < REFUSED_MS_MAX)
      .map(([topic]) => topic)
  }

  began(api: AnyApi, clientId: string): void {
    this.#countsOf(api).count++
    const mark = markOfKafkaProbe(api.key, clientId)
    if (mark !== undefined) this.marks.add(mark)
  }

  failed(api: AnyApi, errorCode: number): void {
    const [{ errors }, name] = [this.#countsOf(api), errorNameOf(errorCode)]
    errors.set(name, (errors.get(name) ?? 0) + 1)
  }

  topicRefused(topic: string): void {
    setNewest(this.#refusedTopicTimes, topic, this.#clock.monoMs(), REFUSED_TOPICS_MAX)
  }

  #countsOf({ name }: AnyApi): Counts {
    const known = this.calls.get(name)
    if (known) return known
    const counts = { count: 0, errors: new Map<string, number>() }
    this.calls.set(name, counts)
    return counts
  }
}
