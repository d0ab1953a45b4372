import type { Authority } from '../../auth/authority.ts'
import type { Siblings } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { Caller } from '../../dashboard/api/api-request.ts'
import type { System } from '../system/system.ts'
import type { ClusterAccess } from './worker-messages.ts'

/**
 * The dashboard reaches the cluster as the broker does: with TLS if `tlsEnable` is set. Otherwise the processes
 * of one start accept its plain connections by their secret, also if they enforce TLS.
 */
export function clusterAccessOf(system: System, siblings: Siblings, caller?: Caller): ClusterAccess {
  const { client, server } = system.tls ?? {}
  const ownPorts = [system.namesrvEndpoint, system.brokerEndpoint].flatMap((each) => each?.port ?? [])
  return {
    namesrv: system.namesrvAddrs(),
    origin: {
      via: 'dashboard',
      key: system.originKey,
      home: system.home,
      isRequired: caller !== undefined && needsAddress(system.users, caller),
    },
    security: {
      // a thread gets only data
      client: client && { ...client, credentials: { ...client.credentials, revocations: undefined } },
      siblings: server?.siblings && { ...siblings, ports: [...siblings.ports, ...ownPorts] },
    },
  }
}

/** Whether a server that sees only the address of this machine could give the caller too many rights. */
export function needsAddress(users: Authority | undefined, { address, credentials }: Caller): boolean {
  if (!credentials || isLoopback(address)) return false
  return users?.principal(credentials.accessKey)?.dependsOnAddress === true
}
