// The response to TERN_GET_KAFKA_NODES.

import { JsonFields, SHORT_BODY } from '../json/json-fields.ts'
import { readEndpoint } from '../json/read-endpoint.ts'
import type { KafkaNodes } from '../model/kafka-nodes.ts'

export function encodeKafkaNodes({ leaderId, nodes, ownId }: KafkaNodes): Buffer {
  return Buffer.from(JSON.stringify({ nodes, ownId, leaderId }))
}

/** @throws MqError badBody */
export function decodeKafkaNodes(body: Buffer): KafkaNodes {
  const fields = JsonFields.ofLimitedBody(body, 'Kafka nodes', SHORT_BODY)
  return {
    nodes: fields.objects('nodes', (node) => ({
      ...readEndpoint(node),
      id: node.int32('id'),
      isInSync: node.flag('isInSync'),
    })),
    ownId: fields.int32('ownId'),
    leaderId: fields.int32('leaderId'),
  }
}
