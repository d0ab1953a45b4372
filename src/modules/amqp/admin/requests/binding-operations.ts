import type { Request } from '../../../../protocol/frame/request.ts'
import type { Binding } from '../../model/types/definitions.ts'
import { exchangeOf, shortOf, tableOf, wordOf } from './host-fields.ts'
import { hostPage } from './host-page.ts'
import type { HostOperations } from './visit.ts'

export const bindingOperations: HostOperations<
  'TERN_LIST_BINDINGS' | 'TERN_CREATE_BINDING' | 'TERN_DELETE_BINDING'
> = {
  TERN_LIST_BINDINGS(request, visit) {
    const [{ host, permit }, sought] = [visit.enter(), bindingOf(request)]
    const { bindings } = host
    const hasSource = request.optionalText('exchange') !== undefined
    const ofSource = hasSource ? bindings.from(sought.source) : bindings.all()
    return hostPage(visit.broker, request, {
      items: request.optionalText('destination') ? bindings.to(sought.kind, sought.destination) : ofSource,
      nameOf: ({ destination, key, source }) => `${source}\0${destination}\0${key}`,
      isVisible: ({ destination, source }) =>
        (!hasSource || source === sought.source) && permit.sees(source) && permit.sees(destination),
      rowOf: (binding) => {
        const { destination, key: routingKey, kind, source: exchange } = binding
        return { vhost: host.name, exchange, routingKey, kind, destination, arguments: binding.arguments }
      },
    })
  },

  async TERN_CREATE_BINDING(request, visit) {
    const [{ host, permit }, binding] = [visit.enter(), bindingOf(request)]
    permit.toBind(binding)
    visit.requirePort()
    await host.bindings.prepare(binding)
    return { isNew: visit.enter().host.bindings.add(binding, visit) }
  },

  TERN_DELETE_BINDING(request, visit) {
    const [{ host, permit }, binding] = [visit.enter(), bindingOf(request)]
    permit.toBind(binding)
    return { isMissing: !host.bindings.remove(binding, visit.queueUser) }
  },
}

function bindingOf(request: Request): Binding {
  const kind = wordOf(request, 'kind', ['queue', 'exchange']) ?? 'queue'
  return {
    source: exchangeOf(request),
    kind,
    destination: (kind === 'queue' ? shortOf : exchangeOf)(request, 'destination'),
    key: shortOf(request, 'bindingKey'),
    arguments: tableOf(request, 'arguments'),
  }
}
