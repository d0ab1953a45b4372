import { amqpModel } from '../../../model/amqp-model.ts'
import type { ExchangeDefinition } from '../../../model/types/definitions.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { exchangeJson, readExchange } from '../items/topology-json.ts'
import type { ApiRequest } from './api-request.ts'
import { itemResponse, listInVhosts } from './listing.ts'
import { createdResponse, foundOr404, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'

export const exchangeRoutes: readonly Route[] = [
  route('GET exchanges/:vhost?', 'management', (call) =>
    listInVhosts(
      call,
      ({ exchanges }) => exchanges.all(),
      (host, exchange) => rowOf(call, host, exchange),
    ),
  ),
  route('GET exchanges/:vhost/:exchange', 'management', (call) =>
    itemResponse(call, rowOf(call, call.host, exchangeOf(call))),
  ),
  route('PUT exchanges/:vhost/:exchange', 'management', (call) => {
    const exchange = readExchange(call.exchangeName(), call.fields())
    call.permit.checkDeclare('exchange', exchange.name, exchange.arguments)
    return createdResponse(call.host.exchanges.declare(exchange))
  }),
  route('DELETE exchanges/:vhost/:exchange', 'management', (call) => {
    const { name } = exchangeOf(call)
    call.permit.require('delete', 'exchange', name)
    call.host.exchanges.delete(name, { ifUnused: call.flag('if-unused') })
    return NO_CONTENT
  }),
]

export function exchangeOf(call: ApiRequest): ExchangeDefinition {
  return foundOr404(call.host.exchanges.find(call.exchangeName()))
}

function rowOf(
  { broker }: ApiRequest,
  { exchanges, name }: VirtualHost,
  exchange: ExchangeDefinition,
): Table {
  const { policy } = exchanges.policiesOf(exchange)
  const counts = broker.feature(amqpModel).vhosts.traffic.of(exchange)
  return {
    vhost: name,
    ...exchangeJson(exchange),
    ...(policy !== undefined && { policy }),
    ...(counts && { message_stats: { publish_in: counts.received, publish_out: counts.routed } }),
  }
}
