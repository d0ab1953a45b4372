import { isIP } from '../../../base/host/ip-version.ts'
import type { Endpoint } from '../../../base/host.ts'
import { isLoopback } from '../../../base/written/address.ts'
import type { GrpcCaller } from './grpc-caller.ts'
import type { BrokerRoute } from './grpc-parts.ts'
import { isEarlyNodeClient, NODE_JS_LANGUAGES } from './node-client.ts'

/** Clients without address failover: C# uses only the first address, and Rust also calls addresses that are down. */
const WITHOUT_FAILOVER = new Set([...NODE_JS_LANGUAGES, 'DOTNET', 'DOT_NET', 'RUST'])

/**
 * Returns the broker addresses that a client can reach. A client that did not connect through loopback runs in another
 * container, so a loopback address would lead it to itself.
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
  // List the Raft member that the client is connected to first: if it fails, the client gets no new route anyway.
  const own = addresses.find(({ host, port }) => host === local?.host && port === local.port)
  if (!isEarlyNodeClient(language, version) || first.host.includes(':'))
    return [own ?? route.running ?? first]
  // Early Node.js clients join addresses with commas, which grpc-js accepts only after `ipv4:`. Producers keep their
  // first route, so they need all members.
  const head = own ?? first
  return [{ ...head, host: `ipv4:${head.host}` }, ...addresses.filter((each) => each !== head)]
}

/**
 * Drops one address if the list equals the client's configured list. Clients keep one connection per list, so a hanging
 * Raft member would then block route lookups too. The remaining two still survive one failure.
 */
export function distinctFromAccessPoint(
  accessPoint: readonly Endpoint[],
  addresses: readonly Endpoint[],
  clientId: string,
): readonly Endpoint[] {
  if (addresses.length < 3 || !isSameList(addresses, accessPoint)) return addresses
  const omitted = Buffer.from(clientId).reduce((sum, byte) => sum + byte, 0) % addresses.length
  return addresses.filter((_, index) => index !== omitted)
}

/** Whether a client has a separate connection for route lookups, and can reopen it to another member. */
export function canSwitchLookupMember(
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
