import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/**
 * Names of topics: the response to GET_ALL_TOPIC_LIST_FROM_NAMESERVER (206), GET_TOPICS_BY_CLUSTER
 * (224) and other requests for topic lists (304, 305, 311 to 313, 343).
 */
export interface TopicList {
  readonly topics: readonly string[]
  /** Address of one of the brokers. Only in the list of system topics (304). */
  readonly brokerAddr?: string
}

export function encodeTopicList({ topics, brokerAddr }: TopicList): Buffer {
  return fastJsonBytes({ brokerAddr, topicList: topics })
}

/** Encodes a long topic list without `brokerAddr`, some names at a time. */
export class TopicListWriter {
  readonly #pieces: Buffer[] = [Buffer.from('{"topicList":[')]

  add(topics: readonly string[]): void {
    const comma = this.#pieces.length > 1 ? ',' : ''
    if (topics.length > 0) this.#pieces.push(Buffer.from(comma + JSON.stringify(topics).slice(1, -1)))
  }

  body(): Buffer {
    return Buffer.concat([...this.#pieces, Buffer.from(']}')])
  }
}

/** @throws MqError badBody if a field has the wrong type */
export function decodeTopicList(body: Buffer): TopicList {
  const fields = JsonFields.ofBody(body, 'topic list')
  const brokerAddr = fields.optionalText('brokerAddr')
  return { topics: fields.texts('topicList'), ...(brokerAddr === undefined ? {} : { brokerAddr }) }
}

/** Encodes names of groups: the response to QUERY_TOPIC_CONSUME_BY_WHO. */
export function encodeGroupList(groups: readonly string[]): Buffer {
  return fastJsonBytes({ groupList: groups })
}

/** @throws MqError badBody if the body is not such a list */
export function decodeGroupList(body: Buffer): string[] {
  return JsonFields.ofBody(body, 'group list').texts('groupList')
}
