import type { Connection } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { ClusterSettings } from '../cluster-config.ts'

type AuthSettings = Pick<ClusterSettings, 'aclEnable' | 'authenticationEnabled'>

/** Whether another broker is trusted without haSecret: it is local, or has sent a verified certificate. */
export function isTrusted(
  { isVerified, remote }: Pick<Connection, 'isVerified' | 'remote'>,
  config: AuthSettings,
): boolean {
  return isLocalTrusted(remote.host, config) || isVerified === true
}

/**
 * Whether a host is trusted because it is local. Never with client authentication, which local programs could bypass.
 */
export function isLocalTrusted(host: string, { aclEnable, authenticationEnabled }: AuthSettings): boolean {
  return isLoopback(host) && !aclEnable && !authenticationEnabled
}
