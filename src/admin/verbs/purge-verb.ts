import { DELETED_COUNT, RequestCode } from '../../protocol/frame/request-code.ts'
import { deletion } from '../deletion.ts'
import { required } from '../option.ts'
import { countText } from '../output/rows.ts'
import { done, type Verb, type VerbContext } from '../verb.ts'

const purgeVerb = deletion('topic', 'purge', {
  about: 'delete the messages of a topic, and keep its settings, groups and offsets',
  options: { topic: required('topic', 'name of the topic') },
  positional: ['topic'],
  needs:
    'Only TernMQ 0.12.0 and later can empty a topic. Otherwise, let each group skip: ternmq offset skip.',
  destroys: ({ topic }) => topic,
  isMissing: ({ code }) => code === 'topicNotExist',
  effect: purgeEffectText,
  async question(context, input) {
    const messages = await requestPurge(context, RequestCode.TERN_PREVIEW_PURGE, input.topic)
    return {
      text: `${purgeEffectText(input)} Lost: up to ${countText(messages, 'message')}.`,
      record: { messages },
    }
  },
  api: { changes: true, record: 'PurgedTopic' },
  mcp: { about: 'Deletes all messages of a topic, and keeps the topic. This cannot be undone.' },
  async run(context, { topic }) {
    const messages = await requestPurge(context, RequestCode.TERN_PURGE_TOPIC, topic)
    return done(`Emptied topic ${topic}. Deleted: up to ${countText(messages, 'message')}.`, { messages })
  },
})

export const purgeVerbs: readonly Verb[] = [purgeVerb]

function purgeEffectText({ topic }: { readonly topic: string }): string {
  return `This deletes all messages of topic ${topic}, for all groups. Its delayed messages and retries stay.`
}

/**
 * Sends a purge or preview request to each master of a topic.
 * @returns the number of offsets, which after compaction can exceed that of records
 */
export async function requestPurge({ cluster }: VerbContext, code: number, topic: string): Promise<number> {
  let count = 0
  for (const { address } of await cluster.mastersOf(topic))
    count += Number((await cluster.broker(address, code, { topic })).extFields[DELETED_COUNT])
  return count
}
