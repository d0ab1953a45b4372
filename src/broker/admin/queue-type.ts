import type { Logger } from '../../base/host.ts'
import { WHOLE_BATCHES } from '../../protocol/batch/stored-batch.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import type { FeatureLevel } from '../../store/feature-level.ts'

const QUEUE_TYPE = 'queue.type'

/**
 * Returns the configuration to store for a new topic. RocketMQ leaves single records out of a BatchCQ
 * (BatchConsumeQueue.putMessagePositionInfoWrapper), so no RocketMQ slave may get that type from this broker.
 * @throws the disk's error
 */
export function withSafeQueueType(config: TopicConfig, features: FeatureLevel, log: Logger): TopicConfig {
  if (config.attributes.get(QUEUE_TYPE) !== 'BatchCQ') return config
  if (features.allows(WHOLE_BATCHES)) features.use(WHOLE_BATCHES)
  if (features.state.levelMin > 1) return config
  log.warn(
    { topic: config.topicName },
    'the new topic gets queue.type=SimpleCQ, because RocketMQ brokers may use this log. For BatchCQ, first run: ternmq cluster upgrade',
  )
  return { ...config, attributes: new Map(config.attributes).set(QUEUE_TYPE, 'SimpleCQ') }
}
