import type { Siblings } from '../../base/host.ts'
import type { System } from '../system/system.ts'
import type { ClusterAccess } from './worker-messages.ts'

/**
 * The dashboard reaches the cluster as the broker does: with TLS if `tlsEnable` is set. Otherwise the processes
 * of one start accept its plain connections by their secret, also if they enforce TLS.
 */
export function clusterAccessOf(system: System, siblings: Siblings): ClusterAccess {
  const { client, server } = system.tls ?? {}
  const ownPorts = [system.namesrvEndpoint, system.brokerEndpoint].flatMap((each) => each?.port ?? [])
  return {
    namesrv: system.namesrvAddrs(),
    security: {
      client: client && { ...client },
      siblings: server?.siblings && { ...siblings, ports: [...siblings.ports, ...ownPorts] },
    },
  }
}
