import type { Authority } from '../../auth/authority.ts'
import type { Siblings } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { Caller } from '../../dashboard/api/api-request.ts'
import type { System } from '../system/system.ts'
import type { ClusterAccess } from './worker-messages.ts'

/**
 * Returns how the dashboard connects to the cluster: with TLS if `tlsEnable` is set, like the broker. Otherwise it uses
 * a shared secret, with which processes of the same `ternmq start` accept it even if they enforce TLS.
 */
export function clusterAccessOf(system: System, siblings: Siblings, caller?: Caller): ClusterAccess {
  const { client, server } = system.tls ?? {}
  const ownPorts = [system.namesrvEndpoint, system.brokerEndpoint].flatMap((each) => each?.port ?? [])
  return {
    namesrv: system.namesrvAddrs(),
    origin: {
      via: 'dashboard',
      key: system.originKey,
      home: system.homeBroker,
      isRequired: caller !== undefined && needsCallerAddress(system.users, caller),
    },
    security: {
      // The revocation lists are left out, because only plain data can be sent to a worker thread.
      client: client && { ...client, credentials: { ...client.credentials, revocations: undefined } },
      siblings: server?.siblings && { ...siblings, ports: [...siblings.ports, ...ownPorts] },
    },
  }
}

/** Whether the caller's rights depend on its source address, which the dashboard must then forward to servers. */
export function needsCallerAddress(users: Authority | undefined, { address, credentials }: Caller): boolean {
  if (!credentials || isLoopback(address)) return false
  const { accessKey, securityToken } = credentials
  const user = securityToken ? users?.tokens?.holderOfTicket(securityToken) : users?.principal(accessKey)
  return user?.dependsOnAddress === true
}
