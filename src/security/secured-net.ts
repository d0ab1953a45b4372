import { isInRange } from '../auth/address-range.ts'
import type { Net, NetSecurity } from '../base/host.ts'
import type { SecuritySettings } from './security-settings.ts'

/** Wraps the network with TLS and the PROXY protocol, if they are configured. */
export function securedNet(
  net: Net,
  { proxyProtocolAddresses }: SecuritySettings,
  tls: NetSecurity | undefined,
): Net {
  if (proxyProtocolAddresses === '') return tls ? net.secured(tls) : net
  const ranges = proxyProtocolAddresses.split(',')
  return net.secured({ ...tls, isProxy: (host) => ranges.some((range) => isInRange(host, range)) })
}
