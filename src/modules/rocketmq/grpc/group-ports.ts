import { isIP } from '../../../base/host/ip-version.ts'
import type { Endpoint } from '../../../base/host.ts'
import { endpointOf, isLoopback } from '../../../base/written/address.ts'
import type { ClusterNode } from '../../../cluster/cluster-node.ts'
import type { AdvertisedAddress } from '../../../cluster/process-parts.ts'
import type { PortState } from '../../contract/service.ts'
import type { GrpcPorts } from '../model/bodies/grpc-route.ts'

type Member = Pick<
  ClusterNode,
  'hasFallenSilent' | 'isInRoster' | 'isHeard' | 'isSelf' | 'isSlow' | 'name' | 'ports'
>

/** A Raft member with its gRPC address. */
interface MemberAddress {
  readonly name: string
  /** Undefined if the member has no gRPC port. */
  readonly address: Endpoint | undefined
  readonly isRunning: boolean
}

/**
 * Returns the gRPC address that a Raft member reports to its group. Prefers the IP address, because clients accept
 * several addresses only as IPs. Keeps the host name if it resolves locally to loopback, or if it is meant for clients
 * behind a port mapping, where it may resolve differently.
 */
export function reportedAddressOf(
  { direct, host, ip }: AdvertisedAddress,
  { advertised }: Pick<PortState, 'advertised'>,
): Endpoint | undefined {
  if (advertised?.host === 'localhost' && (direct || host !== 'localhost'))
    return { ...advertised, host: '127.0.0.1' }
  if (direct || advertised?.host !== host) return advertised
  return { host: isLoopback(ip) && !isLoopback(host) ? host : ip, port: advertised.port }
}

/**
 * Returns a broker's gRPC address in its internal network. Undefined if it has only the advertised address.
 * @param direct the broker's internal address
 */
export function directGrpcOf(
  direct: Endpoint | undefined,
  { endpoint }: Pick<PortState, 'endpoint'>,
): Endpoint | undefined {
  return direct && endpoint && !isLoopback(direct.host)
    ? { host: direct.host, port: endpoint.port }
    : undefined
}

/** Returns the gRPC address in the Raft members' internal network. Undefined if clients get that address anyway. */
export function reportedDirectAddressOf(
  { direct }: AdvertisedAddress,
  port: Pick<PortState, 'endpoint'>,
): Endpoint | undefined {
  return direct && reportedAddressOf(direct, { advertised: directGrpcOf(direct, port) })
}

/**
 * Returns a Raft group's gRPC addresses, as its leader sees them. Clients reconnect when the list changes, so a stopped
 * member stays listed. A hanging or slow member is dropped, because clients would wait for it.
 */
export function groupPortsOf(nodes: readonly Member[]): GrpcPorts | undefined {
  const others = nodes.filter(
    ({ hasFallenSilent, isInRoster, isSelf, isSlow }) => !isSelf && isInRoster && !hasFallenSilent && !isSlow,
  )
  const members = [...nodes.filter(({ isSelf }) => isSelf), ...others]
  const portsBy = (field: AddressField): GrpcPorts | undefined =>
    portsOf(members.map((each) => memberAddressOf(each, field)))
  const [ports, direct] = [portsBy('address'), portsBy('directAddress')]
  return ports && { ...ports, ...(direct && { direct }) }
}

type AddressField = 'address' | 'directAddress'

function portsOf(members: MemberAddress[]): GrpcPorts | undefined {
  const running = members.find(({ address, isRunning }) => address && isRunning)?.address
  if (!running) return undefined
  const family = isIP(running.host)
  if (family === 0) return { addresses: [running], running }
  const addresses = members
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .flatMap(({ address }) => (address && isIP(address.host) === family ? [address] : []))
  return { addresses, running }
}

function memberAddressOf({ isHeard, isSelf, name, ports }: Member, field: AddressField): MemberAddress {
  const address = ports?.grpc?.[field]
  return { name, address: address ? endpointOf(address) : undefined, isRunning: isSelf || isHeard }
}
