import type { Channel } from '../channel/channel.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import type { Fields, MethodName } from '../codec/methods.ts'
import { basicMethods } from './basic-methods.ts'
import { channelMethods } from './channel-methods.ts'
import { exchangeMethods } from './exchange-methods.ts'
import type { HandlerResult, Handlers } from './handler.ts'
import { queueMethods } from './queue-methods.ts'

const HANDLERS: Handlers = { ...channelMethods, ...exchangeMethods, ...queueMethods, ...basicMethods }

export function dispatch<Name extends MethodName>(
  channel: Channel,
  name: Name,
  fields: Fields<Name>,
): HandlerResult {
  const handler: Handlers[Name] = HANDLERS[name]
  if (!handler) throw new AmqpError('COMMAND_INVALID', 'unimplemented method')
  return handler(channel, fields)
}
