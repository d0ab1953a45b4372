import { endpointOf, isLoopback } from '../../base/written/address.ts'
import { ENDS_FIELD, endsText } from '../../protocol/frame/broker-listing.ts'
import type { Request } from '../../protocol/frame/request.ts'
import { checkAddress } from './name-limits.ts'

/** The address of a broker in its own network, if clients get another one. */
export interface DirectAddress {
  readonly address: string
  /** Seen from the NameServer: loopback of its machine, an address in its network, or one behind NAT. */
  readonly place: 'machine' | 'network' | 'elsewhere'
}

/**
 * Reads the direct address of a registration. Undefined also if nobody who asks here can use it.
 * @throws MqError invalidParameter
 */
export function directAddressOf(request: Request): DirectAddress | undefined {
  const address = request.optionalText('directAddr')
  if (address === undefined) return undefined
  checkAddress(address)
  if (isLoopback(endpointOf(address).host))
    return isOnSameMachine(request) ? { address, place: 'machine' } : undefined
  // a service of Kubernetes changes the destination of a connection, also within its network
  const hasOwnSource = request.optionalText(ENDS_FIELD)?.startsWith(`${request.peer.address} `) === true
  return { address, place: hasOwnSource ? 'network' : 'elsewhere' }
}

/** Whether both sides see the same ends of the connection. Then no NAT, port mapping or proxy is between them. */
export function isUnmapped(request: Request): boolean {
  return request.optionalText(ENDS_FIELD) === endsText(request.peer.address, request.peer.local)
}

/** The address alone does not show that: `kubectl port-forward` and Podman connect from loopback for others. */
export function isOnSameMachine(request: Request): boolean {
  return request.peer.isLocal === true && isUnmapped(request)
}
