import { durationMsOf } from '../../../../base/written/amounts.ts'
import { decodeDelayOffsets } from '../../../../protocol/body/consumer-offsets-body.ts'
import { int64At } from '../../../../protocol/bytes/big-endian.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { MessageExt } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { reviveTopicOf, SystemTopic } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { undefinedIfMissing } from './import-job.ts'
import { rangeOf, type SourceBroker, settingsOf } from './source-broker.ts'
import { poppingGroupOf } from './source-pops.ts'
import { readBatch } from './source-reader.ts'

/** TIMER_OUT_MS is up to this long before the time at which a message is due. */
const TIMER_SECOND_MS = 1000

/** RocketMQ saves its timer progress once per second, so the real progress can be ahead of the reported one. */
const PROGRESS_LAG_MS = 3000

const READ_COUNT = 1024

/** A pending delayed message at the source, with its destination queue. */
export interface SourceDelay extends TopicQueue {
  readonly message: MessageExt
  readonly dueMs: number
  /** Whether the message is a recall, which only deletes a timer. */
  readonly isRecall: boolean
}

/** An offset range of a system queue that holds pending delayed messages. */
interface WaitingRange extends TopicQueue {
  from: number
  readonly end: number
  /** The delay of the queue's delay level. Undefined for the timer queue. */
  readonly delayMs?: number
}

/** The unique id of a timer, or of the one that a recall deletes. */
export function timerIdOf({ message: { properties }, topic }: SourceDelay): string {
  const deleted = properties.get(PropertyName.TIMER_DEL_UNIQKEY)
  // RocketMQ writes the key with or without the topic as a prefix.
  const hasTopic = deleted?.startsWith(`${topic}_`) || deleted?.startsWith(`${topic}+`)
  return deleted?.slice(hasTopic ? topic.length + 1 : 0) ?? properties.get(PropertyName.UNIQ_KEY) ?? ''
}

/** The key that a timer and its recall have in common. */
export function recallKeyOf(delay: SourceDelay): string {
  return `${delay.message.properties.get(PropertyName.TIMER_OUT_MS)} ${delay.topic} ${timerIdOf(delay)}`
}

/**
 * A snapshot of a source broker's pending delayed messages. It omits timers due within the next seconds, because they
 * may already be delivered: see `areOmittedTimersDelivered`.
 */
export class SourceDelays {
  readonly source: SourceBroker
  /** Groups whose pop checkpoints may still be pending; RocketMQ stores those as timers. Set by `read`. */
  readonly poppingGroups = new Set<string>()
  readonly #ranges: WaitingRange[] = []
  /** The source has delivered all timers due up to this time, and perhaps later ones. */
  #deliveredMs = Number.NEGATIVE_INFINITY
  /** Latest TIMER_OUT_MS among the timers that were omitted as possibly delivered. */
  #latestOmittedMs = Number.NEGATIVE_INFINITY

  private constructor(source: SourceBroker) {
    this.source = source
  }

  /** Takes a snapshot of a source broker's pending delayed messages. @throws ClientError */
  static async of(source: SourceBroker): Promise<SourceDelays> {
    const delays = new SourceDelays(source)
    await delays.#addDelayLevelRanges()
    const queue = { topic: SystemTopic.TIMER, queueId: 0 }
    // RocketMQ 4 has no timers, so the result can be undefined.
    const deliveredMs = await delays.#timerProgress()
    if (deliveredMs === undefined) return delays
    const { minOffset, maxOffset } = await rangeOf(source, queue)
    delays.#deliveredMs = deliveredMs
    delays.#ranges.push({ ...queue, from: minOffset, end: maxOffset })
    return delays
  }

  /**
   * Reads the pending messages, in order within each delay level. A second call returns the same ones.
   * @throws ClientError
   */
  async *read(signal: AbortSignal): AsyncGenerator<SourceDelay> {
    for (const range of this.#ranges) {
      const queue = { topic: range.topic, queueId: range.queueId }
      // Most timers in the topic are already delivered. Remember the first pending one for the next read.
      let first: number | undefined
      for (let offset = range.from; offset < range.end && !signal.aborted; ) {
        const { messages, next } = await readBatch(this.source, queue, { offset, countMax: READ_COUNT })
        const waiting = messages.flatMap((message) => this.#delayOf(message, range) ?? [])
        first ??= waiting[0]?.message.queueOffset
        yield* waiting
        if (next <= offset) break
        offset = next
      }
      range.from = first ?? range.end
    }
  }

  /** Whether the source has delivered the timers that `read` omitted, so that they are in their queues. */
  async areOmittedTimersDelivered(): Promise<boolean> {
    const dueMs = this.#latestOmittedMs + TIMER_SECOND_MS
    return dueMs < this.#deliveredMs || dueMs < ((await this.#timerProgress()) ?? Number.POSITIVE_INFINITY)
  }

  async #addDelayLevelRanges(): Promise<void> {
    const { source } = this
    const { address, servers } = source
    const settings = await settingsOf(source)
    const { offsetTable } = decodeDelayOffsets(
      (await servers.broker(address, RequestCode.GET_ALL_DELAY_OFFSET)).body,
    )
    for (const [queueId, text] of (settings.get('messageDelayLevel') ?? '').trim().split(/\s+/).entries()) {
      const queue = { topic: SystemTopic.SCHEDULE, queueId }
      const { minOffset, maxOffset } = await rangeOf(source, queue)
      const from = Math.max(offsetTable.get(queueId + 1) ?? 0, minOffset)
      this.#ranges.push({ ...queue, from, end: maxOffset, delayMs: durationMsOf(text) ?? 0 })
    }
  }

  async #timerProgress(): Promise<number | undefined> {
    const { address, servers } = this.source
    const response = await undefinedIfMissing(servers.broker(address, RequestCode.GET_TIMER_CHECK_POINT))
    return response && response.body.length >= 8 ? int64At(response.body, 0) : undefined
  }

  #delayOf(message: MessageExt, { delayMs, end }: WaitingRange): SourceDelay | undefined {
    const { properties, queueOffset, storeTimestamp } = message
    const topic = properties.get(PropertyName.REAL_TOPIC)
    if (topic === undefined || queueOffset >= end) return undefined
    const delay = { message, topic, queueId: Number(properties.get(PropertyName.REAL_QID)) }
    if (delayMs !== undefined) return { ...delay, dueMs: storeTimestamp + delayMs, isRecall: false }
    const outMs = Number(properties.get(PropertyName.TIMER_OUT_MS))
    if (topic === reviveTopicOf(this.source.cluster) && outMs + TIMER_SECOND_MS >= this.#deliveredMs) {
      const group = poppingGroupOf(message)
      if (group !== undefined) this.poppingGroups.add(group)
    }
    if (outMs >= this.#deliveredMs + PROGRESS_LAG_MS)
      return {
        ...delay,
        dueMs: timerDueMs(message, outMs),
        isRecall: properties.has(PropertyName.TIMER_DEL_UNIQKEY),
      }
    if (outMs > this.#latestOmittedMs) this.#latestOmittedMs = outMs
    return undefined
  }
}

/** Returns a timer's due time: the requested time if the record shows it, else the end of its second. */
function timerDueMs({ properties, storeTimestamp }: MessageExt, outMs: number): number {
  const numberOf = (name: string): number => Number(properties.get(name) ?? Number.NaN)
  const requested = [
    storeTimestamp + numberOf(PropertyName.TIMER_DELAY_SEC) * 1000,
    storeTimestamp + numberOf(PropertyName.TIMER_DELAY_MS),
    numberOf(PropertyName.TIMER_DELIVER_MS),
  ].find((ms) => !Number.isNaN(ms))
  const latestMs = outMs + TIMER_SECOND_MS
  return requested !== undefined && requested > outMs && requested <= latestMs ? requested : latestMs
}
