import { messageOf } from '../base/errors.ts'
import { inTime } from '../base/in-time.ts'
import type { TopicSpread } from '../broker/bridge/model/bridge-parts.ts'
import type { Broker } from '../broker/broker.ts'
import type { Placements } from './placements.ts'

/** How long a client waits for the NameServers. After that, their last result holds. */
const WAIT_MS_MAX = 1000

export function topicSpreadOf({ host }: Broker, placements: Placements): TopicSpread {
  return {
    async lookUp(topic) {
      await inTime(host.clock, placements.load(topic), WAIT_MS_MAX).catch((error) =>
        host.log.debug({ topic, error: messageOf(error) }, 'no NameServer says which brokers have a topic'),
      )
    },
    groupsOf: (topic) => placements.find(topic)?.placement?.queues.map(({ brokerName }) => brokerName) ?? [],
  }
}
