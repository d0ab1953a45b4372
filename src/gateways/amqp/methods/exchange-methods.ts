import { subjectOf } from '../../../access/host-permit.ts'
import { refuseDefault } from '../../../broker/exchanges/host-exchanges.ts'
import type { Binding } from '../../../broker/exchanges/model/definitions.ts'
import { textOf } from '../../../broker/exchanges/model/table.ts'
import type { Channel } from '../channel/channel.ts'
import type { Fields } from '../codec/methods.ts'
import { after, type Handled, type Handlers, reply, stripped } from './handler.ts'
import { isDurable } from './queue-methods.ts'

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
    const { host, permit } = channel.session
    const name = stripped(exchange)
    permit.require('configure', 'exchange', name)
    const found = host.exchanges.find(name)
    host.exchanges.delete(name, { ifUnused })
    if (found?.isDurable) channel.defined('exchange.delete', subjectOf('exchange', name))
    return reply(channel, nowait, 'exchange.delete-ok')
  },

  'exchange.bind': (channel, method) => change(channel, 'bind', exchangeBinding(method), method.nowait),
  'exchange.unbind': (channel, method) => change(channel, 'unbind', exchangeBinding(method), method.nowait),
  'queue.bind': (channel, method) => change(channel, 'bind', queueBinding(channel, method), method.nowait),
  'queue.unbind': (channel, method) => change(channel, 'unbind', queueBinding(channel, method), false),
}

function declare(channel: Channel, name: string, method: Fields<'exchange.declare'>): void {
  const { host, permit } = channel.session
  permit.toDeclare('exchange', name, method.arguments)
  const isNew = host.exchanges.declare(
    {
      name,
      type: method.type,
      isDurable: method.durable,
      isAutoDelete: method.autoDelete,
      isInternal: method.internal,
      arguments: method.arguments,
    },
    permit.login.name,
  )
  if (isNew && method.durable)
    channel.defined(
      'exchange.declare',
      subjectOf('exchange', name),
      `type=${method.type} arguments=${textOf(method.arguments)}`,
    )
}

function change(channel: Channel, verb: 'bind' | 'unbind', binding: Binding, nowait: boolean): Handled {
  channel.session.permit.toBind(binding)
  const preparing = verb === 'bind' ? channel.session.host.bindings.prepare(binding) : undefined
  return after(channel, preparing, () => apply(channel, verb, binding, nowait))
}

function apply(channel: Channel, verb: 'bind' | 'unbind', binding: Binding, nowait: boolean): Handled {
  const { host } = channel.session
  const { destination, key, kind, source } = binding
  const isLasting =
    kind === 'queue' ? isDurable(host.queues.find(destination)) : host.exchanges.find(destination)?.isDurable
  const isChanged = host.bindings[verb === 'bind' ? 'add' : 'remove'](binding, channel.session)
  if (isChanged && isLasting)
    channel.defined(
      `${kind}.${verb}`,
      `${subjectOf('exchange', source)} ${subjectOf(kind, destination)}`,
      `key=${key}`,
    )
  return reply(channel, nowait, `${kind}.${verb}-ok`)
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
