import { pushAll } from '../base/lists.ts'
import { type ReceivedMessage, readMessages } from '../client/message/received-message.ts'
import { parseTagExpression } from '../protocol/model/tag-expression.ts'
import { storedTopicNameOf } from '../protocol/model/written-names.ts'
import type { System } from '../server/system/system.ts'

type Broker = NonNullable<System['broker']>

/** Returns all stored messages of a topic, in the order in which they were stored. @param written also a Kafka name */
export function storedMessages(broker: Broker, written: string): ReceivedMessage[] {
  const topic = storedTopicNameOf(written)
  const { store, topics, settings } = broker
  const config = topics.get(topic)?.config
  const queueCount = config ? Math.max(config.readQueueNums, config.writeQueueNums) : 0
  const messages: ReceivedMessage[] = []
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const queue = store.queues.existing(topic, queueId)
    if (!queue) continue
    const messageQueue = { topic: written, brokerName: settings.brokerName, queueId }
    for (let offset = broker.views.of(queue).start; offset < queue.maxOffset; offset++) {
      const record = queue.entrySync(offset) && store.recordOf(queue, offset)
      if (!record) continue
      const range = { at: 0, end: record.length }
      pushAll(messages, readMessages(Buffer.from(record), range, messageQueue, parseTagExpression('*')))
    }
  }
  return messages.sort((a, b) => a.commitLogOffset - b.commitLogOffset)
}

/** Returns how many messages of a topic a group has not committed. Without committed offsets, all messages count. */
export function lagOf(broker: Broker, group: string, topic: string): number {
  const { store, topics, offsets } = broker
  const queueCount = topics.get(topic)?.config.readQueueNums ?? 0
  const committed = offsets.find(group, topic)
  let lag = 0
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const queue = store.queues.existing(topic, queueId)
    if (queue) lag += queue.maxOffset - Math.max(committed?.get(queueId) ?? 0, broker.views.of(queue).start)
  }
  return lag
}
