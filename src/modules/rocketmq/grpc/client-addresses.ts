import { isIP } from '../../../base/host/ip-version.ts'
import type { Endpoint } from '../../../base/host.ts'
import { isLoopback } from '../../../base/written/address.ts'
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

/**
 * Clients keep one connection per list of addresses. If a route had the list with which the client is configured, a
 * member that hangs would also hold up the next route. Two members are enough to survive one failure.
 */
export function apartFrom(
  accessPoint: readonly Endpoint[],
  addresses: readonly Endpoint[],
  clientId: string,
): readonly Endpoint[] {
  if (addresses.length < 3 || !isSameList(addresses, accessPoint)) return addresses
  const omitted = Buffer.from(clientId).reduce((sum, byte) => sum + byte, 0) % addresses.length
  return addresses.filter((_, index) => index !== omitted)
}

/** Whether a client has a connection for its lookups alone, and can open the next one to another member. */
export function canLookElsewhere(
  accessPoint: readonly Endpoint[],
  routed: readonly (readonly Endpoint[])[],
  language: string,
): boolean {
  const hasChoice =
    accessPoint.length > 1 || accessPoint.some(({ host }) => isIP(host) === 0 && !isLoopback(host))
  return hasChoice && !WITHOUT_FAILOVER.has(language) && !routed.some((each) => isSameList(each, accessPoint))
}

function isSameList(one: readonly Endpoint[], other: readonly Endpoint[]): boolean {
  const isListed = ({ host, port }: Endpoint): boolean =>
    other.some((each) => each.host === host && each.port === port)
  return one.length === other.length && one.every(isListed)
}
