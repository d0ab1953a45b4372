import type { ConsumeStatus } from '../../protocol/body/consumer-running-info.ts'

/** Number of samples for rates: seven samples span six intervals. */
const RATE_SAMPLES = 7
const SAMPLE_INTERVAL_MS = 10_000

/** Failures are counted over an hour, with a sample per minute. */
const HOUR_SAMPLES = 61
const MINUTE_MS = 60_000

/** A topic's consume counters, which only grow. Updating them costs one addition per message. */
export class TopicCounts {
  succeeded = 0
  failed = 0
  pulls = 0
  pulledMessages = 0
  pulledMs = 0
  /** Number of handlers whose duration was sampled. `timedMs` is their total duration. */
  timedHandlers = 0
  timedMs = 0
}

interface Sample {
  readonly atMs: number
  readonly counts: Readonly<TopicCounts>
}

interface Topic {
  readonly counts: TopicCounts
  /** Recent samples, oldest first. */
  readonly recent: Sample[]
  readonly hour: Sample[]
}

/**
 * Statistics by topic, as RocketMQ's clients report them: rates of the last minute and failures of
 * the last hour (ConsumerStatsManager). Samples are taken after pulls, at least every 15 s.
 */
export class ConsumeCounts {
  readonly #topics = new Map<string, Topic>()

  of(topic: string, nowMs: number): TopicCounts {
    const known = this.#topics.get(topic)
    if (known) return known.counts
    const counts = new TopicCounts()
    const first = { atMs: nowMs, counts: { ...counts } }
    this.#topics.set(topic, { counts, recent: [first], hour: [first] })
    return counts
  }

  forget(topic: string): void {
    this.#topics.delete(topic)
  }

  /** Samples a topic's counters if the sampling interval has passed. */
  sample(topic: string, nowMs: number): void {
    const known = this.#topics.get(topic)
    if (!known) return
    addSampleIfDue(known.recent, known.counts, {
      nowMs,
      intervalMs: SAMPLE_INTERVAL_MS,
      countMax: RATE_SAMPLES,
    })
    addSampleIfDue(known.hour, known.counts, { nowMs, intervalMs: MINUTE_MS, countMax: HOUR_SAMPLES })
  }

  statusTable(nowMs: number): Map<string, ConsumeStatus> {
    return new Map([...this.#topics].map(([topic, known]) => [topic, statusOf(known, nowMs)]))
  }
}

function addSampleIfDue(
  samples: Sample[],
  counts: TopicCounts,
  { nowMs, intervalMs, countMax }: { nowMs: number; intervalMs: number; countMax: number },
): void {
  const last = samples.at(-1)
  if (last && nowMs - last.atMs < intervalMs) return
  samples.push({ atMs: nowMs, counts: { ...counts } })
  if (samples.length > countMax) samples.shift()
}

function statusOf({ counts, recent, hour }: Topic, nowMs: number): ConsumeStatus {
  const { atMs, counts: before } = recent[0] ?? { atMs: nowMs, counts }
  const seconds = Math.max(nowMs - atMs, 1) / 1000
  const mean = (total: number, count: number): number => (count === 0 ? 0 : total / count)
  return {
    consumeFailedMsgs: counts.failed - (hour[0]?.counts.failed ?? 0),
    consumeFailedTPS: (counts.failed - before.failed) / seconds,
    consumeOKTPS: (counts.succeeded - before.succeeded) / seconds,
    consumeRT: mean(counts.timedMs - before.timedMs, counts.timedHandlers - before.timedHandlers),
    pullRT: mean(counts.pulledMs - before.pulledMs, counts.pulls - before.pulls),
    pullTPS: (counts.pulledMessages - before.pulledMessages) / seconds,
  }
}
