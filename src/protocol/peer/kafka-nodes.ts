// The response to TERN_GET_KAFKA_NODES.

import { JsonFields, SHORT_BODY } from '../json/json-fields.ts'
import { readEndpoint } from '../json/read-endpoint.ts'
import type { KafkaNode, KafkaNodes } from '../model/kafka-nodes.ts'

export function encodeKafkaNodes({ leaderId, nodes, ownId }: KafkaNodes): Buffer {
  return Buffer.from(JSON.stringify({ nodes, ownId, leaderId }))
}

export function readKafkaNode(fields: JsonFields): KafkaNode {
  const direct = fields.optionalObject('direct')
  return {
    ...readEndpoint(fields),
    ...(direct && { direct: readEndpoint(direct) }),
    id: fields.int32('id'),
    isInSync: fields.flag('isInSync'),
  }
}

/** @throws MqError badBody */
export function decodeKafkaNodes(body: Buffer): KafkaNodes {
  const fields = JsonFields.ofLimitedBody(body, 'Kafka nodes', SHORT_BODY)
  return {
    nodes: fields.objects('nodes', readKafkaNode),
    ownId: fields.int32('ownId'),
    leaderId: fields.int32('leaderId'),
  }
}
