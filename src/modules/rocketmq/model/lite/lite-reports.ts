import { firstIndex } from '../../../../base/first-index.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { isLiteParent, liteExpirationOf, liteRulesOf } from '../../../../protocol/model/lite-attributes.ts'
import { lightNameOf } from '../../../../protocol/model/lite-names.ts'
import { boundRulesOf, type ConsumeParts } from './consume/consume-parts.ts'
import type { LightQueue } from './index/light-queue.ts'

/** Maximum length of a list in a report, as in RocketMQ. */
const LISTED_MAX = 10_000

interface Lag {
  readonly queue: LightQueue
  readonly next: number
  readonly count: number
  readonly position: number
}

/** Builds the bodies of RocketMQ's lite topic reports. Methods throw MqError for an unknown topic or group. */
export class LiteReports {
  readonly #parts: ConsumeParts

  constructor(parts: ConsumeParts) {
    this.#parts = parts
  }

  broker(): FastJsonObject {
    const { flights, index, subscribers, topics } = this.#parts
    const parents = topics.configs().filter(isLiteParent)
    return {
      storeType: 'default',
      // Report -1 (unlimited), because only memory limits the number of light queues.
      maxLmqNum: -1,
      currentLmqNum: this.#queueCount,
      liteSubscriptionCount: subscribers.count,
      orderInfoCount: flights.count,
      cqTableSize: topics.count,
      offsetTableSize: index.families.sum(({ offsetCount }) => offsetCount),
      eventMapSize: subscribers.all.size,
      topicMeta: Object.fromEntries(parents.map((each) => [each.topicName, liteExpirationOf(each)])),
      groupMeta: Object.fromEntries(this.#groupsByParent()),
    }
  }

  parentReport(topic: string, isShown: (group: string) => boolean): FastJsonObject {
    const { index, topics } = this.#parts
    return {
      topic,
      liteTopicCount: index.familyOf(topic).queues.size,
      lmqNum: this.#queueCount,
      ttl: liteExpirationOf(topics.require(topic).config),
      groups: this.#groupsByParent().get(topic)?.filter(isShown) ?? [],
    }
  }

  topic(parentTopic: string, liteTopic: string, isShown: (group: string) => boolean): FastJsonObject {
    const { index, subscribers } = this.#parts
    index.familyOf(parentTopic)
    const { queue, topic } = index.locate(lightNameOf(parentTopic, liteTopic))
    return {
      parentTopic,
      liteTopic,
      topicOffset: { minOffset: queue.first, maxOffset: queue.end, lastUpdateTimestamp: queue.lastMs },
      subscriber: subscribers
        .of(topic)
        .filter(({ group }) => isShown(group))
        .map(({ clientId, group }) => ({ clientId, group })),
      shardingToBroker: queue.end > 0,
    }
  }

  client(parentTopic: string, group: string, clientId: string, countMax: number): FastJsonObject {
    const { clock, subscribers } = this.#parts
    boundRulesOf(this.#parts, group, parentTopic)
    const found = subscribers.find({ group, clientId })
    return {
      ...{ parentTopic, group, clientId },
      lastAccessTime: found ? Math.round(clock.nowMs() - clock.monoMs() + found.seenMs) : -1,
      liteTopicCount: found?.topics.size ?? -1,
      liteTopicSet: [...(found?.topics ?? [])].slice(0, Math.min(Math.max(countMax, 0), LISTED_MAX)),
    }
  }

  /** The lag of a group in one lite topic. */
  async lag(group: string, liteTopic: string): Promise<FastJsonObject> {
    const { index, reader } = this.#parts
    const { parent } = boundRulesOf(this.#parts, group)
    const { family, queue } = index.locate(lightNameOf(parent, liteTopic))
    const names = { group, parentTopic: parent, liteTopic }
    const [next, end] = [family.nextOf(group, queue), queue.end]
    if (end === 0) return { ...names, totalLagCount: -1, earliestUnconsumedTimestamp: -1 }
    const lastTimestamp = Math.max(await reader.storedMsAt(queue, next - 1), 0)
    return {
      ...names,
      totalLagCount: end - next,
      earliestUnconsumedTimestamp: await reader.storedMsAt(queue, next),
      liteTopicOffsetWrapper: { brokerOffset: end, consumerOffset: next, lastTimestamp },
    }
  }

  /** The lag of a group in the lite topics that it subscribes to, or has an offset in. */
  async lags(group: string, topCount: number): Promise<FastJsonObject> {
    const { clock, index, subscribers } = this.#parts
    const { isWildcard, parent } = boundRulesOf(this.#parts, group)
    const family = index.familyOf(parent)
    const isRead = (name: string): boolean =>
      isWildcard ||
      family.offsetOf(group, name) !== undefined ||
      subscribers.of(lightNameOf(parent, name)).some((each) => each.group === group)
    const lengthMax = Math.min(Math.max(topCount, 1), LISTED_MAX)
    const [largest, oldest]: [Lag[], Lag[]] = [[], []]
    const slices = new WorkSlices(clock, 4096)
    let totalLagCount = 0
    for (const queue of family.queues.values()) {
      if (slices.isDue()) await slices.pause()
      const next = family.nextOf(group, queue)
      if (next === queue.end || !isRead(queue.name)) continue
      const lag = { queue, next, count: queue.end - next, position: queue.positionAt(next) }
      totalLagCount += lag.count
      insertSorted(largest, lag, lengthMax, (other) => other.count < lag.count)
      insertSorted(oldest, lag, lengthMax, (other) => other.position > lag.position)
    }
    const [lagCountTopK, lagTimestampTopK] = [
      await this.#rowsOf(largest, slices),
      await this.#rowsOf(oldest, slices),
    ]
    const earliestUnconsumedTimestamp = lagTimestampTopK[0]?.earliestUnconsumedTimestamp ?? -1
    return {
      group,
      parentTopic: parent,
      totalLagCount,
      earliestUnconsumedTimestamp,
      lagCountTopK,
      lagTimestampTopK,
    }
  }

  get #queueCount(): number {
    return this.#parts.index.families.sum(({ queues }) => queues.size)
  }

  async #rowsOf(lags: readonly Lag[], slices: WorkSlices): Promise<FastJsonObject[]> {
    const rows: FastJsonObject[] = []
    for (const { count, next, queue } of lags) {
      const earliestUnconsumedTimestamp = await this.#parts.reader.storedMsAt(queue, next)
      rows.push({ liteTopic: queue.name, lagCount: count, earliestUnconsumedTimestamp })
      if (slices.isDue()) await slices.pause()
    }
    return rows
  }

  #groupsByParent(): Map<string, string[]> {
    const byParent = new Map<string, string[]>()
    for (const config of this.#parts.groups.configs()) {
      const { parent } = liteRulesOf(config)
      if (parent !== undefined && !byParent.get(parent)?.push(config.groupName))
        byParent.set(parent, [config.groupName])
    }
    return byParent
  }
}

function insertSorted(sorted: Lag[], lag: Lag, lengthMax: number, precedes: (other: Lag) => boolean): void {
  sorted.splice(
    firstIndex(0, sorted.length, (index) => precedes(sorted[index] as Lag)),
    0,
    lag,
  )
  if (sorted.length > lengthMax) sorted.pop()
}
