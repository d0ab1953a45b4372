import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { readTopicConfig, type TopicConfig, topicConfigJson } from '../../../protocol/model/topic-config.ts'

const TOPIC_ID_PATTERN = /^[\w-]{21}[AQgw]$/

/** A topic in topics.json and in the journal. The id is not in `config`, so that updates and imports cannot copy it. */
export interface TopicRow {
  readonly config: TopicConfig
  readonly storedId: string | undefined
}

export function topicRowJson({ config, storedId }: TopicRow): FastJsonObject {
  const json = topicConfigJson(config)
  return storedId === undefined ? json : { ...json, ternId: storedId }
}

/**
 * Decodes a topic row. A malformed id is ignored.
 * @throws MqError badBody like `readTopicConfig`
 */
export function readTopicRow(fields: JsonFields): TopicRow {
  const id = fields.text('ternId', '')
  return { config: readTopicConfig(fields), storedId: TOPIC_ID_PATTERN.test(id) ? id : undefined }
}
