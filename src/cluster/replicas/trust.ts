import type { Connection } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { ClusterSettings } from '../cluster-config.ts'

type AuthSettings = Pick<ClusterSettings, 'aclEnable' | 'authenticationEnabled'>

/**
 * Whether the other broker is known without haSecret: it runs on this machine, or has sent a
 * certificate that was verified.
 */
export function isTrusted(
  { isVerified, remote }: Pick<Connection, 'isVerified' | 'remote'>,
  config: AuthSettings,
): boolean {
  return isLocalTrusted(remote.host, config) || isVerified === true
}

/**
 * If clients must authenticate, other programs on this machine must not get all messages here
 * without it.
 */
export function isLocalTrusted(host: string, { aclEnable, authenticationEnabled }: AuthSettings): boolean {
  return isLoopback(host) && !aclEnable && !authenticationEnabled
}
