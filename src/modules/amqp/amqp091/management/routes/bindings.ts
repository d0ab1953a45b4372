import { createHash } from 'node:crypto'
import type { Clock } from '../../../../../base/host.ts'
import { mapLazily } from '../../../../../protocol/json/lazy-json.ts'
import { pageOf } from '../../../model/listing.ts'
import type { Binding, DestinationKind } from '../../../model/types/definitions.ts'
import { NO_FIELDS, type Table, textOf } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { type BindingEnds, bindingJson, readBinding } from '../items/topology-json.ts'
import type { ApiRequest } from './api-request.ts'
import { exchangeOf } from './exchanges.ts'
import { itemResponse, listInVhosts } from './listing.ts'
import { queueOf } from './queues.ts'
import { foundOr404, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'

export const bindingRoutes: readonly Route[] = [
  listRoute('bindings/:vhost?', function* (host) {
    yield* bindingsFrom(host, '')
    yield* host.bindings.all()
  }),
  listRoute('exchanges/:vhost/:exchange/bindings/source', (host, call) =>
    bindingsFrom(host, exchangeOf(call).name),
  ),
  listRoute('exchanges/:vhost/:exchange/bindings/destination', (host, call) =>
    bindingsTo(host, 'exchange', exchangeOf(call).name),
  ),
  listRoute('queues/:vhost/:queue/bindings', (host, call) => bindingsTo(host, 'queue', queueOf(call).name)),
  ...['bindings/:vhost/e/:exchange/q/:queue', 'bindings/:vhost/e/:exchange/e/:destination'].flatMap(
    (path) => [
      listRoute(path, (_, call) => bindingsBetweenEnds(call)),
      route(`POST ${path}`, 'management', async (call) => {
        const binding = readBinding(endsOf(call), call.fields())
        call.details = `key=${binding.key.slice(0, 255)}`
        call.permit.checkBind(binding)
        await call.host.bindings.prepare(binding)
        call.host.bindings.add(binding, call)
        return {
          status: 201,
          headers: {
            location: `${encodeURIComponent(binding.destination)}/${encodeURIComponent(propertiesKeyOf(binding))}`,
          },
        }
      }),
      route(`GET ${path}/:key`, 'management', async (call) =>
        itemResponse(call, rowOf(call.host, await bindingOf(call))),
      ),
      route(`DELETE ${path}/:key`, 'management', async (call) => {
        const binding = await bindingOf(call)
        call.permit.checkBind(binding)
        call.host.bindings.remove(binding, call)
        return NO_CONTENT
      }),
    ],
  ),
]

function listRoute(
  path: string,
  bindingsOf: (host: VirtualHost, call: ApiRequest) => Iterable<Binding>,
): Route {
  return route(`GET ${path}`, 'management', (call) =>
    listInVhosts(call, (host) => bindingsOf(host, call), rowOf),
  )
}

function bindingsFrom({ bindings, queues }: VirtualHost, source: string): Iterable<Binding> {
  return source === '' ? mapLazily(queues.all(), ({ name }) => implicitBinding(name)) : bindings.from(source)
}

function* bindingsTo(
  { bindings, queues }: VirtualHost,
  kind: DestinationKind,
  name: string,
): Iterable<Binding> {
  if (kind === 'queue' && queues.find(name)) yield implicitBinding(name)
  yield* bindings.to(kind, name)
}

function implicitBinding(queue: string): Binding {
  return { source: '', kind: 'queue', destination: queue, key: queue, arguments: NO_FIELDS }
}

function endsOf(call: ApiRequest): BindingEnds {
  const [source, queue] = [call.exchangeName(), call.names.get('queue')]
  return {
    source,
    kind: queue ? 'queue' : 'exchange',
    destination: queue ?? call.exchangeName('destination'),
  }
}

function* bindingsBetweenEnds(call: ApiRequest): Iterable<Binding> {
  const { destination, kind, source } = endsOf(call)
  for (const binding of bindingsTo(call.host, kind, destination)) if (binding.source === source) yield binding
}

async function bindingOf(call: ApiRequest): Promise<Binding> {
  const { destination, kind, source } = endsOf(call)
  const bindings = bindingsTo(call.host, kind, destination)
  return foundOr404(await findBinding(call.broker.host.clock, bindings, { source, key: call.name('key') }))
}

/** Finds a binding by its routing key, in slices. As in RabbitMQ, the key may also be URL-escaped only once. */
export async function findBinding(
  clock: Clock,
  bindings: Iterable<Binding>,
  { key, source }: Pick<Binding, 'key' | 'source'>,
): Promise<Binding | undefined> {
  const keys = [key, urlEscaped(key)]
  const rankOf = (binding: Binding): number =>
    binding.source === source ? keys.indexOf(propertiesKeyOf(binding)) : -1
  const query = { matches: (binding: Binding) => rankOf(binding) >= 0, keyOf: rankOf, skip: 0, countMax: 1 }
  return (await pageOf(clock, bindings, query)).items[0]
}

function rowOf({ name }: VirtualHost, binding: Binding): Table {
  return { vhost: name, ...bindingJson(binding), properties_key: propertiesKeyOf(binding) }
}

/** Returns the `properties_key` that identifies a binding. Its hash of the arguments differs from RabbitMQ's. */
function propertiesKeyOf({ arguments: table, key }: Binding): string {
  if (Object.keys(table).length === 0) return urlEscaped(key) || '~'
  return `${urlEscaped(key)}~${createHash('sha256').update(textOf(table)).digest('base64url').slice(0, 12)}`
}

function urlEscaped(text: string): string {
  const escaped = (part: string): string =>
    Buffer.from(part).toString('hex').toUpperCase().replace(/../g, '%$&')
  return text.replace(/[^\w. -]+/g, escaped).replaceAll(' ', '+')
}
