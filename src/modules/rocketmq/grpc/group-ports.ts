import { isIP } from '../../../base/host/ip-version.ts'
import type { Endpoint } from '../../../base/host.ts'
import { endpointOf, isLoopback } from '../../../base/written/address.ts'
import type { ClusterNode } from '../../../cluster/cluster-node.ts'
import type { Advertised } from '../../../cluster/process-parts.ts'
import type { PortState } from '../../contract/service.ts'
import type { GrpcPorts } from '../model/bodies/grpc-route.ts'

type Member = Pick<
  ClusterNode,
  'hasFallenSilent' | 'isInRoster' | 'isHeard' | 'isSelf' | 'isSlow' | 'name' | 'ports'
>

/** A member with the address of its gRPC port. */
interface Listed {
  readonly name: string
  /** Undefined if it has none. */
  readonly address: Endpoint | undefined
  readonly isRunning: boolean
}

/**
 * The gRPC address of a member in the list of its group. Clients accept several addresses only if these are IP
 * addresses. But a machine may know its own name only as a loopback address. And a name that is given for clients
 * beyond a port mapping may have another address there.
 */
export function listedAddressOf(
  { direct, host, ip }: Advertised,
  { advertised }: Pick<PortState, 'advertised'>,
): Endpoint | undefined {
  if (advertised?.host === 'localhost' && (direct || host !== 'localhost'))
    return { ...advertised, host: '127.0.0.1' }
  if (direct || advertised?.host !== host) return advertised
  return { host: isLoopback(ip) && !isLoopback(host) ? host : ip, port: advertised.port }
}

/**
 * The gRPC address of a broker in its own network. Undefined if it has none besides the one that clients get.
 * @param direct see `BrokerSettings`
 */
export function directGrpcOf(
  direct: Endpoint | undefined,
  { endpoint }: Pick<PortState, 'endpoint'>,
): Endpoint | undefined {
  return direct && endpoint && !isLoopback(direct.host)
    ? { host: direct.host, port: endpoint.port }
    : undefined
}

/** Returns the gRPC address in the members' network. Undefined if clients get that address anyway. */
export function listedDirectOf(
  { direct }: Advertised,
  port: Pick<PortState, 'endpoint'>,
): Endpoint | undefined {
  return direct && listedAddressOf(direct, { advertised: directGrpcOf(direct, port) })
}

/**
 * The gRPC ports of a group, as its leader sees them. Clients open new connections when the list changes. So a
 * member whose process has ended stays in it, and one that is silent or slow does not: clients would wait for it.
 */
export function groupPortsOf(nodes: readonly Member[]): GrpcPorts | undefined {
  const others = nodes.filter(
    ({ hasFallenSilent, isInRoster, isSelf, isSlow }) => !isSelf && isInRoster && !hasFallenSilent && !isSlow,
  )
  const members = [...nodes.filter(({ isSelf }) => isSelf), ...others]
  const portsBy = (field: AddressField): GrpcPorts | undefined =>
    portsOf(members.map((each) => listedOf(each, field)))
  const [ports, direct] = [portsBy('address'), portsBy('directAddress')]
  return ports && { ...ports, ...(direct && { direct }) }
}

type AddressField = 'address' | 'directAddress'

function portsOf(members: Listed[]): GrpcPorts | undefined {
  const running = members.find(({ address, isRunning }) => address && isRunning)?.address
  if (!running) return undefined
  const family = isIP(running.host)
  if (family === 0) return { addresses: [running], running }
  const addresses = members
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .flatMap(({ address }) => (address && isIP(address.host) === family ? [address] : []))
  return { addresses, running }
}

function listedOf({ isHeard, isSelf, name, ports }: Member, field: AddressField): Listed {
  const address = ports?.grpc?.[field]
  return { name, address: address ? endpointOf(address) : undefined, isRunning: isSelf || isHeard }
}
