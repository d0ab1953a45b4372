import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { Diversion, Divert } from '../../../../broker/topics/message/diversion.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { MessageStore } from '../../../../store/message-store.ts'

/** Properties that request a timer. They are removed from a message with a delay level. */
export const TIMER_PROPERTIES: ReadonlySet<string> = new Set([
  PropertyName.TIMER_DELAY_SEC,
  PropertyName.TIMER_DELAY_MS,
  PropertyName.TIMER_DELIVER_MS,
])

/** Diverts messages with a delay level to the queue of that level (docs/protocol/semantics.md#delay-levels). */
export function delayDiversion(store: MessageStore, topics: TopicTable): Divert {
  return (message, properties) => {
    const index = properties.scan.find(PropertyName.DELAY)
    if (index < 0) return undefined
    const level = Number(properties.scan.text(index))
    const transaction = message.sysFlag & MessageSysFlag.TRANSACTION_MASK
    const isWhole = transaction === 0 || transaction === MessageSysFlag.TRANSACTION_COMMIT
    if (!isWhole || !Number.isInteger(level) || level <= 0) return undefined
    const { levelMax } = store.delayLevels
    const pairs: [string, string][] = [
      [PropertyName.REAL_TOPIC, message.topicName],
      [PropertyName.REAL_QID, String(message.queueId)],
    ]
    if (level > levelMax) pairs.push([PropertyName.DELAY, String(levelMax)])
    properties.set(pairs, TIMER_PROPERTIES)
    return { ...levelQueue(store, level), countedFor: topics.require(SystemTopic.SCHEDULE) }
  }
}

/** Returns the queue for a delay level. A level above the highest counts as the highest. */
export function levelQueue(store: MessageStore, level: number): Diversion {
  store.renewStoreTime()
  return {
    topic: store.topic(SystemTopic.SCHEDULE),
    queueId: Math.min(level, store.delayLevels.levelMax) - 1,
  }
}
