import type { Binding } from '../../model/types/definitions.ts'
import { refuseDefaultExchange } from '../../model/vhost-exchanges.ts'
import type { Channel } from '../channel/channel.ts'
import type { Fields } from '../codec/methods.ts'
import { type HandlerResult, type Handlers, reply, runAfter, withoutLineBreaks } from './handler.ts'

/** The handlers for exchange and binding methods. */
export const exchangeMethods: Handlers = {
  'exchange.declare': (channel, method) => {
    const name = withoutLineBreaks(method.exchange)
    refuseDefaultExchange(name)
    if (method.passive) channel.session.host.exchanges.get(name)
    else declare(channel, name, method)
    return reply(channel, method.nowait, 'exchange.declare-ok')
  },

  'exchange.delete': (channel, { exchange, ifUnused, nowait }) => {
    channel.declarations.deleteExchange(withoutLineBreaks(exchange), ifUnused)
    return reply(channel, nowait, 'exchange.delete-ok')
  },

  'exchange.bind': (channel, method) =>
    changeBinding(channel, 'bind', exchangeBinding(method), method.nowait),
  'exchange.unbind': (channel, method) =>
    changeBinding(channel, 'unbind', exchangeBinding(method), method.nowait),
  'queue.bind': (channel, method) =>
    changeBinding(channel, 'bind', queueBinding(channel, method), method.nowait),
  'queue.unbind': (channel, method) => changeBinding(channel, 'unbind', queueBinding(channel, method), false),
}

function declare(channel: Channel, name: string, method: Fields<'exchange.declare'>): void {
  channel.declarations.declareExchange({
    name,
    type: method.type,
    isDurable: method.durable,
    isAutoDelete: method.autoDelete,
    isInternal: method.internal,
    arguments: method.arguments,
  })
}

function changeBinding(
  channel: Channel,
  verb: 'bind' | 'unbind',
  binding: Binding,
  nowait: boolean,
): HandlerResult {
  const { declarations } = channel
  return runAfter(channel, verb === 'bind' ? declarations.prepareBinding(binding) : undefined, () => {
    declarations.changeBinding(verb, binding)
    return reply(channel, nowait, `${binding.kind}.${verb}-ok`)
  })
}

function exchangeBinding(method: Fields<'exchange.bind'>): Binding {
  const [source, destination] = [withoutLineBreaks(method.source), withoutLineBreaks(method.destination)]
  return { source, kind: 'exchange', destination, key: method.routingKey, arguments: method.arguments }
}

function queueBinding(channel: Channel, method: Fields<'queue.unbind'>): Binding {
  const destination = withoutLineBreaks(channel.queueName(method.queue))
  const key = method.queue === '' && method.routingKey === '' ? destination : method.routingKey
  return {
    source: withoutLineBreaks(method.exchange),
    kind: 'queue',
    destination,
    key,
    arguments: method.arguments,
  }
}
