import type { ExchangeDefinition } from '../../model/types/definitions.ts'
import { DEFAULT_EXCHANGE } from '../../model/types/vhost-reports.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { VhostOperations } from './admin-request.ts'
import { exchangeOf, nameOf, tableOf } from './vhost-fields.ts'
import { requestedPage } from './vhost-page.ts'

type RequestName = 'TERN_LIST_EXCHANGES' | `TERN_${'GET' | 'CREATE' | 'DELETE'}_EXCHANGE`

export const exchangeOperations: VhostOperations<RequestName> = {
  TERN_LIST_EXCHANGES(request, adminRequest) {
    const { host, permit } = adminRequest.openVhost()
    return requestedPage(adminRequest.broker, request, {
      items: host.exchanges.all(),
      nameOf: ({ name }) => name || DEFAULT_EXCHANGE,
      isVisible: ({ name }) => permit.sees('exchange', name),
      rowOf: (exchange) => rowOf(host, exchange),
    })
  },

  TERN_GET_EXCHANGE(request, adminRequest) {
    const [{ host, permit }, name] = [adminRequest.openVhost(), exchangeOf(request)]
    permit.checkInspect('exchange', name)
    return rowOf(host, host.exchanges.get(name))
  },

  TERN_CREATE_EXCHANGE(request, adminRequest) {
    const { host, permit } = adminRequest.openVhost()
    const exchange = {
      name: exchangeOf(request),
      type: nameOf(request, 'type'),
      isDurable: true,
      isAutoDelete: request.boolean('autoDelete'),
      isInternal: request.boolean('internal'),
      arguments: tableOf(request, 'arguments'),
    }
    permit.checkDeclare('exchange', exchange.name, exchange.arguments)
    adminRequest.requirePort()
    return { isNew: host.exchanges.declare(exchange) }
  },

  TERN_DELETE_EXCHANGE(request, adminRequest) {
    const [{ host, permit }, name] = [adminRequest.openVhost(), exchangeOf(request)]
    permit.require('delete', 'exchange', name)
    const isMissing = !host.exchanges.find(name)
    host.exchanges.delete(name, { ifUnused: request.boolean('ifUnused') })
    return { isMissing }
  },
}

function rowOf(host: VirtualHost, exchange: ExchangeDefinition): object {
  const { isAutoDelete, isDurable, isInternal, name, type } = exchange
  const counts = host.state.parts.traffic.of(exchange)
  return {
    ...{ vhost: host.name, exchange: name || DEFAULT_EXCHANGE, type, isDurable, isAutoDelete, isInternal },
    published: counts?.received ?? 0,
    inPerSecond: counts?.receivedRate?.perSecond ?? 0,
    unroutable: counts?.unroutable ?? 0,
    unroutablePerSecond: counts?.unroutableRate?.perSecond ?? 0,
    arguments: exchange.arguments,
    policy: host.exchanges.policiesOf(exchange).policy,
  }
}
