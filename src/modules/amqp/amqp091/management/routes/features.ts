// The routes that tools query before they use a RabbitMQ feature.
import type { Table } from '../../../model/types/table.ts'
import { parametersOf } from '../definitions/definitions-export.ts'
import { list, listOfGroups } from './listing.ts'
import { foundOr404 } from './responses.ts'
import { type Route, route } from './route.ts'

/** The RabbitMQ feature flags whose features TernMQ supports. */
const FEATURE_FLAGS = Object.entries({
  implicit_default_bindings: 'Each queue is bound to the default exchange',
  quorum_queue: 'Queues of the type quorum',
  stream_queue: 'Queues of the type stream',
  virtual_host_metadata: 'Descriptions and tags of virtual hosts',
}).map(([name, desc]) => ({
  name,
  desc,
  doc_url: '',
  state: 'enabled',
  stability: 'required',
  provided_by: 'rabbit',
}))

export const featureRoutes: readonly Route[] = [
  route('GET feature-flags', 'management', (call) => list(call, FEATURE_FLAGS)),
  route('GET parameters/:component?/:vhost?', 'policymaker', (call) => {
    const rows = call.vhosts.flatMap((host) =>
      [...parametersOf(host)].map((row): Table => ({ vhost: host.name, ...row })),
    )
    return listOfGroups(
      call,
      rows.filter(({ component }) => component === (call.names.get('component') ?? component)),
    )
  }),
  route('GET user-limits/:user?', 'management', (call) => {
    if (call.names.has('user')) foundOr404(call.users.find(call.name('user')))
    return list(call, [])
  }),
  route('GET global-parameters', 'policymaker', (call) => list(call, [])),
  ...['deprecated-features', 'deprecated-features/used', 'extensions', 'federation-links/:vhost?'].map(
    (path) => route(`GET ${path}`, 'management', (call) => list(call, [])),
  ),
]
