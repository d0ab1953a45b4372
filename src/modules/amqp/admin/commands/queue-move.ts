import { type InputOf, optionalInteger, required, text } from '../../../../admin/option.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { done, type Output, type VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { amqpCalls } from '../calls.ts'
import { inBatches } from './batches.ts'
import { vhostOptions } from './vhost-calls.ts'

export const moveOptions = {
  queue: required('queue', 'name of the queue'),
  toQueue: text('queue', 'the target: a queue'),
  toExchange: text('exchange', 'the target: an exchange'),
  toVhost: text(
    'vhost',
    'the virtual host of that queue or exchange, on the same broker group (default: --vhost)',
  ),
  routingKey: text('key', "for --to-exchange (default: each message's own keys)"),
  topic: text('topic', 'the target: an existing topic of the same broker'),
  max: optionalInteger({ min: 1, max: 1_000_000_000 }, 'move at most this many messages'),
  rate: optionalInteger({ min: 1, max: 1_000_000 }, 'messages per second'),
  ...vhostOptions,
}

type MoveInput = InputOf<typeof moveOptions>

/** Names the target of a move. @throws ClientError invalidParameter unless there is exactly one */
export function targetOf({ routingKey, toExchange, topic, toQueue, toVhost }: MoveInput): string {
  const given = Object.entries({ queue: toQueue, exchange: toExchange, topic })
  const [target, other] = given.filter(([, name]) => name !== undefined)
  if (!target || other)
    throw new ClientError('invalidParameter', 'Give one of --to-queue, --to-exchange and --topic.')
  if (routingKey !== undefined && toExchange === undefined)
    throw new ClientError('invalidParameter', '--routing-key requires --to-exchange.')
  if (toVhost === undefined) return target.join(' ')
  if (topic !== undefined) throw new ClientError('invalidParameter', '--to-vhost does not apply to --topic.')
  return `${target.join(' ')} of vhost ${toVhost}`
}

/** Says whose rights apply at a target that does not know where the messages came from. */
function newReadersOf({ toExchange, topic, toVhost, vhost }: MoveInput): string | undefined {
  if (toVhost !== undefined && toVhost !== vhost) return `in vhost ${toVhost}, only its own rights apply`
  if (topic === undefined && toExchange !== 'amq.topic') return undefined
  return 'for Kafka, RocketMQ and MQTT clients, only the rights to the new topic apply'
}

export async function moveQueue(context: VerbContext, input: MoveInput): Promise<Output> {
  const target = targetOf(input)
  const code = input.topic === undefined ? amqpCalls.TERN_TRANSFER_QUEUE : amqpCalls.TERN_MOVE_QUEUE
  const readers = newReadersOf(input)
  if (readers) context.warn(`a Deny of vhost ${input.vhost} does not follow the messages: ${readers}`)
  const { failure, left, messages: moved } = await inBatches(context, code, input, input)
  if (left > 0 && moved !== input.max && failure === undefined && !context.signal.aborted)
    context.warn(
      `the queue still has ${countText(left, 'message')}: stop its clients, and run the command again`,
    )
  const sentence = `Moved ${countText(moved, 'message')} of queue ${input.queue} into ${target}.`
  return { ...done(sentence, { moved, left }), failure }
}
