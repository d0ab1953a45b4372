import type { Advertised } from '../../cluster/process-parts.ts'
import { isIP } from 'node:net'
import type { Endpoint } from '../../base/host.ts'
import { endpointOf, isLoopback } from '../../base/written/address.ts'
import type { GrpcPorts } from '../../protocol/peer/grpc-route.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import { directGrpcOf, type GrpcPort } from '../../server/grpc/grpc-port.ts'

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
  { advertised }: Pick<GrpcPort, 'advertised'>,
): Endpoint | undefined {
  if (advertised?.host === 'localhost' && (direct || host !== 'localhost'))
    return { ...advertised, host: '127.0.0.1' }
  if (direct || advertised?.host !== host) return advertised
  return { host: isLoopback(ip) && !isLoopback(host) ? host : ip, port: advertised.port }
}

/** Returns the gRPC address in the members' network. Undefined if clients get that address anyway. */
export function listedDirectOf(
  { direct }: Advertised,
  port: Pick<GrpcPort, 'endpoint'>,
): Endpoint | undefined {
  return direct && listedAddressOf(direct, { advertised: directGrpcOf(direct, port) })
}

/**
 * The gRPC ports of a group, as its leader sees them. Clients open new connections when the list changes. So a
 * member whose process has ended stays in it, and one that has fallen silent does not: clients would wait for it.
 * @param own the leader
 * @param peers the other members that have a seat
 */
export function groupPortsOf(
  own: Omit<Listed, 'isRunning'> & { readonly direct?: Endpoint | undefined },
  peers: readonly Peer[],
): GrpcPorts | undefined {
  const others = peers.filter(({ hasFallenSilent }) => !hasFallenSilent)
  const portsBy = (address: Endpoint | undefined, field: AddressField): GrpcPorts | undefined =>
    portsOf([{ name: own.name, address, isRunning: true }, ...others.map((peer) => listedOf(peer, field))])
  const [ports, direct] = [portsBy(own.address, 'grpcAddress'), portsBy(own.direct, 'directGrpcAddress')]
  return ports && { ...ports, ...(direct && { direct }) }
}

type AddressField = 'grpcAddress' | 'directGrpcAddress'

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

function listedOf({ isHeard, lastReport, name }: Peer, field: AddressField): Listed {
  return {
    name,
    address: lastReport?.[field] ? endpointOf(lastReport[field]) : undefined,
    isRunning: isHeard,
  }
}
