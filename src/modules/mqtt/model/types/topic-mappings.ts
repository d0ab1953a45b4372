import { topicOfLevel } from '../../../../protocol/model/topic-spellings.ts'
import { isShared, isValidFilter } from './names.ts'

/** A rule that stores MQTT messages whose names match a filter in a log topic. */
export interface TopicMapping {
  readonly filter: string
  /** The topic's stored name. */
  readonly topic: string
}

/** Reads `FILTER=TOPIC;FILTER=TOPIC`. @returns undefined if the text has another form */
export function readMappings(text: string): TopicMapping[] | undefined {
  const mappings: TopicMapping[] = []
  for (const item of text.split(';').filter((each) => each.trim() !== '')) {
    const [, filter = '', topic = ''] = /^(.*\S)\s*=\s*([\w%|-]+|[\w.-]+)$/.exec(item.trim()) ?? []
    if (!isValidFilter(filter) || isShared(filter)) return undefined
    mappings.push({ filter, topic: topicOfLevel(topic) })
  }
  return mappings
}
