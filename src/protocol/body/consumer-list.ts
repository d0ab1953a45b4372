import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, SHORT_BODY } from '../json/json-fields.ts'

/** Encodes the client ids of a consumer group: the body of the response to GET_CONSUMER_LIST_BY_GROUP. */
export function encodeConsumerList(clientIds: readonly string[]): Buffer {
  return fastJsonBytes({ consumerIdList: clientIds })
}

/** @throws MqError badBody if the body is not such a list */
export function decodeConsumerList(body: Buffer): string[] {
  return JsonFields.ofLimitedBody(body, 'consumer list', SHORT_BODY).texts('consumerIdList')
}
