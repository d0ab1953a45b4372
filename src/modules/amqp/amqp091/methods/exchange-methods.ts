import { refuseDefault } from '../../model/host-exchanges.ts'
import type { Binding } from '../../model/types/definitions.ts'
import type { Channel } from '../channel/channel.ts'
import type { Fields } from '../codec/methods.ts'
import { after, type Handled, type Handlers, reply, stripped } from './handler.ts'

/** Exchanges and bindings. */
export const exchangeMethods: Handlers = {
  'exchange.declare': (channel, method) => {
    const name = stripped(method.exchange)
    refuseDefault(name)
    if (method.passive) channel.session.host.exchanges.get(name)
    else declare(channel, name, method)
    return reply(channel, method.nowait, 'exchange.declare-ok')
  },

  'exchange.delete': (channel, { exchange, ifUnused, nowait }) => {
    channel.declarations.deleteExchange(stripped(exchange), ifUnused)
    return reply(channel, nowait, 'exchange.delete-ok')
  },

  'exchange.bind': (channel, method) => change(channel, 'bind', exchangeBinding(method), method.nowait),
  'exchange.unbind': (channel, method) => change(channel, 'unbind', exchangeBinding(method), method.nowait),
  'queue.bind': (channel, method) => change(channel, 'bind', queueBinding(channel, method), method.nowait),
  'queue.unbind': (channel, method) => change(channel, 'unbind', queueBinding(channel, method), false),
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

function change(channel: Channel, verb: 'bind' | 'unbind', binding: Binding, nowait: boolean): Handled {
  const { declarations } = channel
  return after(channel, verb === 'bind' ? declarations.prepareBinding(binding) : undefined, () => {
    declarations.changeBinding(verb, binding)
    return reply(channel, nowait, `${binding.kind}.${verb}-ok`)
  })
}

function exchangeBinding(method: Fields<'exchange.bind'>): Binding {
  const [source, destination] = [stripped(method.source), stripped(method.destination)]
  return { source, kind: 'exchange', destination, key: method.routingKey, arguments: method.arguments }
}

function queueBinding(channel: Channel, method: Fields<'queue.unbind'>): Binding {
  const destination = stripped(channel.queueName(method.queue))
  const key = method.queue === '' && method.routingKey === '' ? destination : method.routingKey
  return { source: stripped(method.exchange), kind: 'queue', destination, key, arguments: method.arguments }
}
