// The commands that skip or resend a single message, selected by its queue offset.
import { ClientError } from '../../client/client-error.ts'
import { DEDUP_KEY } from '../../protocol/message/message-properties.ts'
import { groupOfTopic } from '../../protocol/model/names.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import { readersOf } from '../groups/queue-reader.ts'
import { groupFactsOf } from '../messages/group-facts.ts'
import { findByQueueOffset } from '../messages/message-lookup.ts'
import { idOf, resend } from '../messages/resend/resend.ts'
import type { FoundMessage } from '../messages/topic-scan.ts'
import { flag, type InputOf, required, requiredInteger, text } from '../option.ts'
import { countText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import { done, type Verb, type VerbContext, verb } from '../verb.ts'
import { resetVerb } from './offset-verbs.ts'

const messagePositionOptions = {
  topic: required('topic', 'name of the topic'),
  broker: text('broker', 'name of the broker, if several have the topic'),
  queue: requiredInteger({ min: 0, max: 65_536 }, 'id of the queue'),
  offset: requiredInteger({ min: 0, max: Number.MAX_SAFE_INTEGER }, 'offset in the queue'),
}

const previewOption = flag('only show the change')

const skipVerb = verb('message', 'skip', {
  about: 'move a group past the message at which it is stuck',
  options: {
    group: required('group', 'name of the consumer group'),
    ...messagePositionOptions,
    preview: previewOption,
  },
  positional: ['group', 'topic'],
  api: { changes: true, rows: 'MovedOffset' },
  mcp: { about: 'Moves a group past the one message at which it is stuck. offset_undo reverses it.' },
  async run(context, input) {
    const found = await findByQueueOffset(context, input)
    await checkIsNext(context, input.group, found)
    return resetVerb.run(context, { ...input, broker: found.broker, offset: input.offset + 1 })
  },
})

const resendVerb = verb('message', 'resend', {
  about: 'add a copy of a message to the end of its queue, for all groups',
  options: { ...messagePositionOptions, preview: previewOption },
  positional: ['topic'],
  api: { changes: true, record: 'ResentMessage' },
  mcp: {
    about: 'Adds a copy of a message to its queue. All groups of the topic get it again.',
    onlyAdds: true,
  },
  async run(context, input) {
    const { address, broker, message } = await findResendableMessage(context, input)
    const { queue, topic } = input
    const id = idOf(message)
    const copy = `a copy of message ${id} to queue ${queue} of ${topic}.`
    if (input.preview)
      return done(
        `This would add ${copy} Each group gets it again. In a compacted topic, it replaces the newest value of its key.`,
      )
    const target = { address, topic, queueId: queue, drop: [DEDUP_KEY] }
    await resend(context.cluster, message, target, `${queue}/${message.queueOffset}`)
    return done(`Added ${copy}`, { topic, broker, queue, id })
  },
})

export const oneMessageVerbs: readonly Verb[] = [skipVerb, resendVerb]

/**
 * Throws unless the message is the group's next one. Offsets without a message, as after compaction, may precede it.
 */
async function checkIsNext({ cluster }: VerbContext, group: string, found: FoundMessage): Promise<void> {
  const { queueId, queueOffset, topic } = found.message
  const { broker } = found
  const refusal = (reason: string): ClientError =>
    new ClientError('invalidParameter', `${reason} Nothing was changed.`)
  // Refuse a static topic's logical queue, because an offset reset takes physical queue ids.
  if (isLogicalQueue({ brokerName: broker }))
    throw refusal(`Topic ${topic} is static, so use ${ternmqCommand('offset', 'reset')}.`)
  const { committed, heldUntilMs } = (await groupFactsOf(cluster, found, group)).progress
  // Refuse a message that was popped but not yet acknowledged, because moving the group's offset would not skip it.
  if (heldUntilMs !== undefined)
    throw refusal(
      `Group ${group} pops, and holds this message. It is retried until it is acknowledged or becomes a dead letter.`,
    )
  if (committed === undefined) throw refusal(`Group ${group} has no offset in queue ${queueId} of ${topic}.`)
  if (committed > queueOffset)
    throw refusal(`Group ${group} has passed this message already. A retry of it is not skipped.`)
  const [reader] = await readersOf(cluster, topic, { broker, queueId, from: { offset: committed } })
  const next = (await reader?.next(1))?.[0]?.queueOffset ?? committed
  if (next < queueOffset)
    throw refusal(
      `Group ${group} is at offset ${next}, ${countText(queueOffset - next, 'offset')} before this message. To skip those too, use ${ternmqCommand('offset', 'reset')}.`,
    )
}

function findResendableMessage(
  context: VerbContext,
  input: InputOf<typeof messagePositionOptions>,
): Promise<FoundMessage> {
  const group = groupOfTopic(input.topic)
  if (group === undefined) return findByQueueOffset(context, input)
  throw new ClientError(
    'invalidParameter',
    `Topic ${input.topic} has retries or dead letters. To send a dead letter again, use ${ternmqCommand('dlq', 'redrive', group, '--id')} ID.`,
  )
}
