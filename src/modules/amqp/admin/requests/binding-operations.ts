import type { Request } from '../../../../protocol/frame/request.ts'
import type { Binding } from '../../model/types/definitions.ts'
import type { VhostOperations } from './admin-request.ts'
import { exchangeOf, readEnumField, readShortString, tableOf } from './vhost-fields.ts'
import { requestedPage } from './vhost-page.ts'

export const bindingOperations: VhostOperations<
  'TERN_LIST_BINDINGS' | 'TERN_CREATE_BINDING' | 'TERN_DELETE_BINDING'
> = {
  TERN_LIST_BINDINGS(request, adminRequest) {
    const [{ host, permit }, sought] = [adminRequest.openVhost(), readBinding(request)]
    const { bindings } = host
    const hasSource = request.optionalText('exchange') !== undefined
    const ofSource = hasSource ? bindings.from(sought.source) : bindings.all()
    return requestedPage(adminRequest.broker, request, {
      items: request.optionalText('destination') ? bindings.to(sought.kind, sought.destination) : ofSource,
      nameOf: ({ destination, key, source }) => `${source}\0${destination}\0${key}`,
      isVisible: ({ destination, kind, source }) =>
        (!hasSource || source === sought.source) &&
        permit.sees('exchange', source) &&
        permit.sees(kind, destination),
      rowOf: (binding) => {
        const { destination, key: routingKey, kind, source: exchange } = binding
        return { vhost: host.name, exchange, routingKey, kind, destination, arguments: binding.arguments }
      },
    })
  },

  async TERN_CREATE_BINDING(request, adminRequest) {
    const [{ host, permit }, binding] = [adminRequest.openVhost(), readBinding(request)]
    permit.checkBind(binding)
    adminRequest.requirePort()
    await host.bindings.prepare(binding)
    return { isNew: adminRequest.openVhost().host.bindings.add(binding, adminRequest) }
  },

  TERN_DELETE_BINDING(request, adminRequest) {
    const [{ host, permit }, binding] = [adminRequest.openVhost(), readBinding(request)]
    permit.checkBind(binding)
    return { isMissing: !host.bindings.remove(binding, adminRequest.queueUser) }
  },
}

function readBinding(request: Request): Binding {
  const kind = readEnumField(request, 'kind', ['queue', 'exchange']) ?? 'queue'
  return {
    source: exchangeOf(request),
    kind,
    destination: (kind === 'queue' ? readShortString : exchangeOf)(request, 'destination'),
    key: readShortString(request, 'bindingKey'),
    arguments: tableOf(request, 'arguments'),
  }
}
