import { type InputOf, optionalInteger, required, text } from '../../../../admin/option.ts'
import { done, type Output, type VerbContext } from '../../../../admin/verb.ts'
import { amqpCalls } from '../calls.ts'
import { tableOption } from './table-option.ts'
import { askHosts, vhostOptions } from './vhost-calls.ts'

export const messageOptions = {
  body: required('text', 'body of the message'),
  headers: tableOption('headers of the message'),
  contentType: text('type', 'such as application/json'),
  messageId: text('text', 'the property message_id'),
  correlationId: text('text', 'the property correlation_id'),
  replyTo: text('queue', 'the property reply_to'),
  priority: optionalInteger({ min: 0, max: 255 }, 'priority of the message'),
  ttlMs: optionalInteger({ min: 0, max: 2 ** 32 - 1, unit: 'ms' }, 'time after which the message expires'),
  ...vhostOptions,
}

/** Sends a persistent message. The broker refuses the message if it has no route. */
export async function publish(
  context: VerbContext,
  {
    body,
    ...fields
  }: InputOf<typeof messageOptions> & { readonly exchange: string; readonly routingKey: string },
): Promise<Output> {
  await askHosts(context, amqpCalls.TERN_PUBLISH, fields, Buffer.from(body))
  const { exchange, routingKey } = fields
  return done('The message is stored.', { exchange, routingKey })
}
