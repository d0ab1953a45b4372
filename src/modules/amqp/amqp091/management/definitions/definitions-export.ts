import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { bindingJson, exchangeJson, policyJson, queueJson, vhostJson } from '../items/topology-json.ts'
import { permissionsJson, type ShownUser, userJson } from '../items/user-json.ts'
import { isBuiltIn } from './sections.ts'

/** The sections of a definitions export. Their items are created lazily, while the response is sent. */
type Lists = Record<string, Iterable<Table>>

const VHOST_SECTIONS = {
  parameters: parametersOf,
  policies: ({ policies }) => policies.all().map((policy) => ({ name: policy.name, ...policyJson(policy) })),
  // Only TernMQ has this section. RabbitMQ ignores unknown sections.
  default_delivery_limits: ({ settings }) => (settings.lacksDeliveryLimit ? [{ value: -1 }] : []),
  *queues({ queues }) {
    for (const queue of queues.all()) if (!queues.ownerOf(queue)) yield queueJson(queues.definitionOf(queue))
  },
  *exchanges({ exchanges }) {
    for (const exchange of exchanges.all()) if (!isBuiltIn(exchange.name)) yield exchangeJson(exchange)
  },
  *bindings({ bindings, queues }) {
    for (const binding of bindings.all()) {
      const queue = binding.kind === 'queue' && queues.find(binding.destination)
      if (!queue || !queues.ownerOf(queue)) yield bindingJson(binding)
    }
  },
} satisfies Record<string, (host: VirtualHost) => Iterable<Table>>

/** Exports the definitions of one virtual host. The items do not include its name. */
export function vhostDefinitions(host: VirtualHost): Lists {
  return Object.fromEntries(Object.entries(VHOST_SECTIONS).map(([name, itemsOf]) => [name, itemsOf(host)]))
}

/** Exports all definitions. @param others the exports of the other broker groups */
export function allDefinitions(
  hosts: readonly VirtualHost[],
  users: readonly ShownUser[],
  others: readonly Lists[],
): Lists {
  function* ofAll(name: string, itemsOf: (host: VirtualHost) => Iterable<Table>): Iterable<Table> {
    for (const host of hosts) for (const item of itemsOf(host)) yield { vhost: host.name, ...item }
    for (const lists of others) yield* lists[name] ?? []
  }
  return {
    users: users.map(userJson),
    vhosts: [...hosts.map(vhostJson), ...others.flatMap(({ vhosts = [] }) => [...vhosts])],
    permissions: permissionsJson(users, 'permissions'),
    topic_permissions: permissionsJson(users, 'topicPermissions'),
    global_parameters: [],
    ...Object.fromEntries(
      Object.entries(VHOST_SECTIONS).map(([name, itemsOf]) => [name, ofAll(name, itemsOf)]),
    ),
  }
}

export function* parametersOf({ operatorPolicies, settings: { limits } }: VirtualHost): Iterable<Table> {
  if (Object.keys(limits).length > 0) yield { component: 'vhost-limits', name: 'limits', value: limits }
  for (const policy of operatorPolicies.all())
    yield { component: 'operator_policy', name: policy.name, value: policyJson(policy) }
}
