import type { Endpoint } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { GrpcCaller } from './grpc-caller.ts'
import type { BrokerRoute } from './grpc-parts.ts'
import { isEarlyNodeClient, NODE_JS } from './node-client.ts'

/** The client for C# uses only the first address. That for Rust also sends calls to an address that is down. */
const WITHOUT_FAILOVER = new Set([...NODE_JS, 'DOTNET', 'DOT_NET', 'RUST'])

/**
 * Returns the ports of a broker that a client can reach. One that has not come through loopback would connect to
 * itself there: it runs in another container.
 * @param accessPoint the host with which the client is configured
 */
export function portsFor(
  route: Pick<BrokerRoute, 'addresses' | 'direct' | 'running'>,
  accessPoint: string | undefined,
): Pick<BrokerRoute, 'addresses' | 'running'> {
  if (!route.direct || !accessPoint || isLoopback(accessPoint.replace(/^ipv4:/, ''))) return route
  return route.addresses.every(({ host }) => isLoopback(host)) ? route.direct : route
}

/** Returns the addresses of a broker in the form that a client can use. Only a Raft group has several. */
export function addressesFor(
  route: Pick<BrokerRoute, 'addresses' | 'running'>,
  { language, local, version }: Pick<GrpcCaller, 'language' | 'local' | 'version'>,
): readonly Endpoint[] {
  const { addresses } = route
  const [first] = addresses
  if (!first || addresses.length === 1 || !WITHOUT_FAILOVER.has(language)) return addresses
  // a client that loses the member at its access point gets no other route anyway
  const own = addresses.find(({ host, port }) => host === local?.host && port === local.port)
  if (!isEarlyNodeClient(language, version) || first.host.includes(':'))
    return [own ?? route.running ?? first]
  // they join the addresses with commas, and grpc-js reads such a list only after this prefix.
  // Producers keep their first route, so they need all members
  const head = own ?? first
  return [{ ...head, host: `ipv4:${head.host}` }, ...addresses.filter((each) => each !== head)]
}
