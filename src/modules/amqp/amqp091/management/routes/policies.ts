import type { Policy } from '../../../model/types/definitions.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { policyJson, readPolicy } from '../items/topology-json.ts'
import type { Role } from './api-request.ts'
import { itemResponse, listInVhosts } from './listing.ts'
import { createdResponse, foundOr404, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'

export const policyRoutes: readonly Route[] = [
  ...routesOf('policies', 'policies', 'policymaker'),
  ...routesOf('operator-policies', 'operatorPolicies', 'administrator'),
]

function routesOf(path: string, kind: 'policies' | 'operatorPolicies', role: Role): Route[] {
  return [
    route(`GET ${path}/:vhost?`, 'management', (call) =>
      listInVhosts(call, (host) => host[kind].all(), rowOf),
    ),
    route(`GET ${path}/:vhost/:policy`, role, (call) =>
      itemResponse(call, rowOf(call.host, foundOr404(call.host[kind].find(call.name('policy'))))),
    ),
    route(`PUT ${path}/:vhost/:policy`, role, (call) =>
      createdResponse(call.host[kind].put(readPolicy(call.name('policy'), call.fields()))),
    ),
    route(`DELETE ${path}/:vhost/:policy`, role, (call) => {
      foundOr404(call.host[kind].delete(call.name('policy')))
      return NO_CONTENT
    }),
  ]
}

function rowOf(host: VirtualHost, policy: Policy): Table {
  return { vhost: host.name, name: policy.name, ...policyJson(policy) }
}
