// Changes that concern the message at one offset.
import { ClientError } from '../../client/client-error.ts'
import { DEDUP_KEY } from '../../protocol/message/message-properties.ts'
import { groupOfTopic } from '../../protocol/model/names.ts'
import { byPosition } from '../messages/message-lookup.ts'
import type { FoundMessage } from '../messages/topic-scan.ts'
import { flag, type InputOf, required, requiredInteger, text } from '../option.ts'
import { counted } from '../output/rows.ts'
import { ternmq } from '../output/shell-words.ts'
import { readersOf } from '../queues/queue-reader.ts'
import { idOf, resend } from '../resend/resend.ts'
import { done, type Verb, type VerbContext, verb } from '../verb.ts'
import { resetVerb } from './offset-verbs.ts'

const place = {
  topic: required('topic', 'name of the topic'),
  broker: text('broker', 'name of the broker, if several have the topic'),
  queue: requiredInteger({ min: 0, max: 65_536 }, 'id of the queue'),
  offset: requiredInteger({ min: 0, max: Number.MAX_SAFE_INTEGER }, 'offset in the queue'),
}

const skip = verb('message', 'skip', {
  about: 'move a group past the message at which it is stuck',
  options: {
    group: required('group', 'name of the consumer group'),
    ...place,
    preview: flag('only show the change'),
  },
  positional: ['group', 'topic'],
  async run(context, input) {
    const found = await byPosition(context, input)
    await checkIsNext(context, input.group, found)
    return resetVerb.run(context, { ...input, broker: found.broker, offset: input.offset + 1 })
  },
})

const again = verb('message', 'resend', {
  about: 'add a copy of a message to the end of its queue, for all groups',
  options: place,
  positional: ['topic'],
  async question(context, input) {
    const { message } = await resendable(context, input)
    return `This adds a copy of message ${idOf(message)} to queue ${input.queue} of ${input.topic}. Each group gets it again. In a compacted topic, it replaces the newest value of its key.`
  },
  async run(context, input) {
    const { cluster } = context
    const { broker, message } = await resendable(context, input)
    const { queue, topic } = input
    for (const { address } of await cluster.masters({ broker }))
      await resend(cluster, message, { address, topic, queueId: queue, drop: [DEDUP_KEY] })
    const id = idOf(message)
    return done(`Added a copy of message ${id} to queue ${queue} of ${topic}.`, { topic, broker, queue, id })
  },
})

export const oneMessageVerbs: readonly Verb[] = [skip, again]

/** Offsets without a message, such as those of compacted records, may lie between. */
async function checkIsNext({ cluster }: VerbContext, group: string, found: FoundMessage): Promise<void> {
  const { queueId, queueOffset, topic } = found.message
  const { broker } = found
  const committed = await cluster.client.admin.committedOffset(group, { topic, brokerName: broker, queueId })
  const refusal = (reason: string): ClientError =>
    new ClientError('invalidParameter', `${reason} Nothing was changed.`)
  if (committed === undefined) throw refusal(`Group ${group} has no offset in queue ${queueId} of ${topic}.`)
  if (committed > queueOffset)
    throw refusal(`Group ${group} has passed this message already. A retry of it is not skipped.`)
  const [reader] = await readersOf(cluster, topic, { broker, queueId, from: { offset: committed } })
  const next = (await reader?.next(1))?.[0]?.queueOffset ?? committed
  if (next < queueOffset)
    throw refusal(
      `Group ${group} is at offset ${next}, ${counted(queueOffset - next, 'offset')} before this message. To skip those too, use ${ternmq('offset', 'reset')}.`,
    )
}

function resendable(context: VerbContext, input: InputOf<typeof place>): Promise<FoundMessage> {
  const group = groupOfTopic(input.topic)
  if (group === undefined) return byPosition(context, input)
  throw new ClientError(
    'invalidParameter',
    `Topic ${input.topic} has retries or dead letters. To send a dead letter again, use ${ternmq('dlq', 'redrive', group, '--id')} ID.`,
  )
}
