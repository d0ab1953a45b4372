import { javaHashCode } from '../../../protocol/bytes/java-hash.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { Dialect } from '../../../protocol/model/dialect.ts'

/** The naming rules and partitioner that tools use for remoting clients, whose names and messages need no mapping. */
export const rocketmqDialect: Dialect = {
  name: 'rocketmq',
  title: 'RocketMQ',
  isAlwaysServed: true,
  // Chooses the queue for a key as RocketMQ's SelectMessageQueueByHash does.
  partitioner: {
    hashOf({ properties }) {
      const key = properties.get(PropertyName.SHARDING_KEY)
      return key === undefined ? undefined : javaHashCode(key)
    },
    queueOf: (hash, queueCount) => Math.abs(hash % queueCount),
  },
  topicSettings: { prefix: 'attributes', of: ({ attributes }) => attributes },
}
