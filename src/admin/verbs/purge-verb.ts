import { DELETED_COUNT, RequestCode } from '../../protocol/frame/request-code.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { required } from '../option.ts'
import { counted } from '../output/rows.ts'
import { unlessRefused } from '../reports/survey.ts'
import { done, type Verb, type VerbContext, verb } from '../verb.ts'

const purge = verb('topic', 'purge', {
  about: 'delete the messages of a topic, and keep its settings, groups and offsets',
  options: { topic: required('topic', 'name of the topic') },
  positional: ['topic'],
  needs:
    'Only TernMQ 0.12.0 and later can empty a topic. Otherwise, let each group skip: ternmq offset skip.',
  destroys: ({ topic }) => topic,
  effect,
  async question(context, input) {
    const messages = await unlessRefused(messageCountOf(context, input.topic))
    const text =
      effect(input) + (messages === undefined ? '' : ` Lost: up to ${counted(messages, 'message')}.`)
    return { text, record: { messages } }
  },
  async run({ cluster }, { topic }) {
    let messages = 0
    for (const { address } of await cluster.mastersOf(topic)) {
      const { extFields } = await cluster.broker(address, RequestCode.TERN_PURGE_TOPIC, { topic })
      messages += Number(extFields[DELETED_COUNT])
    }
    return done(`Emptied topic ${topic}. Deleted: up to ${counted(messages, 'message')}.`, { messages })
  },
})

export const purgeVerbs: readonly Verb[] = [purge]

function effect({ topic }: { readonly topic: string }): string {
  return `This deletes all messages of topic ${topic}, for all groups. Its delayed messages and retries stay.`
}

/** It includes offsets whose records are compacted. */
async function messageCountOf({ cluster }: VerbContext, topic: string): Promise<number> {
  const { admin } = cluster.client
  const counts = await mapTogether(
    await cluster.physicalQueues(topic),
    async (queue) => (await admin.maxOffset(queue)) - (await admin.minOffset(queue)),
  )
  return counts.reduce((sum, count) => sum + count, 0)
}
