import type { Endpoint } from '../../base/host.ts'
import type { Caller } from './call.ts'
import type { BrokerRoute } from './grpc-parts.ts'

/** The client for Node.js names itself HTTP. */
const NODE_JS = new Set(['HTTP', 'NODE_JS'])

/** That for C# uses only the first address. That for Rust also sends calls to an address that is down. */
const WITHOUT_FAILOVER = new Set([...NODE_JS, 'DOTNET', 'DOT_NET', 'RUST'])

/** These releases for Node.js join the addresses with commas, and give that text to grpc-js. */
const JOINING_VERSIONS = /^1\.0\.[0-8]$/

/** Returns the addresses of a broker in the form that a client can use. Only a Raft group has several. */
export function addressesFor(
  route: Pick<BrokerRoute, 'addresses' | 'running'>,
  { language, local, version }: Pick<Caller, 'language' | 'local' | 'version'>,
): readonly Endpoint[] {
  const { addresses } = route
  const [first] = addresses
  if (!first || addresses.length === 1 || !WITHOUT_FAILOVER.has(language)) return addresses
  // a client that loses the member at its access point gets no other route anyway
  const own = addresses.find(({ host, port }) => host === local?.host && port === local.port)
  if (!NODE_JS.has(language) || !JOINING_VERSIONS.test(version) || first.host.includes(':'))
    return [own ?? route.running ?? first]
  // grpc-js reads a list only after this prefix. Producers keep their first route, so they need all members
  const head = own ?? first
  return [{ ...head, host: `ipv4:${head.host}` }, ...addresses.filter((each) => each !== head)]
}
