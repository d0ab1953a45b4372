import { MqError } from '../../base/errors.ts'
import type { Endpoint } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Topic } from '../../broker/metadata/topic-table.ts'
import type { GrpcCluster } from '../../gateways/grpc/grpc-parts.ts'
import { SystemTopic } from '../../protocol/model/names.ts'

/** Dependencies of the routes. */
export interface ClusterParts {
  readonly broker: Broker
  /** The address of its gRPC port for clients. */
  readonly address: Endpoint
}

/** Returns the routes of a single broker. */
export function grpcClusterOf({ address, broker }: ClusterParts): GrpcCluster {
  return {
    async routeOf(name) {
      const topic = broker.topics.get(name) ?? created(broker, name)
      if (!topic) return []
      const { attributes, perm, writeQueueNums } = topic.config
      const { brokerName, brokerPermission } = broker.settings
      const messageType = attributes.get('message.type') ?? 'NORMAL'
      const queues = { readQueueNums: topic.readQueueNums, writeQueueNums, perm: perm & brokerPermission }
      return [{ brokerName, addresses: [address], ...queues, messageType }]
    },
    async forward({ brokerName }) {
      throw new MqError('notFound', `broker ${brokerName} is not in the route`)
    },
  }
}

function created({ settings, topics }: Broker, name: string): Topic | undefined {
  if (!settings.autoCreateTopicEnable || settings.isSlave) return undefined
  topics.checkName(name)
  const topic = topics.forSend(name, SystemTopic.AUTO_CREATE, settings.defaultTopicQueueNums)
  topics.put({ ...topic.config, attributes: new Map([['message.type', 'MIXED']]) })
  return topic
}
