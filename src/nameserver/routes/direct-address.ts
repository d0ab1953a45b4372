import { endpointOf, isLoopback } from '../../base/written/address.ts'
import { CONNECTION_ENDS_FIELD, connectionEndsText } from '../../protocol/frame/broker-listing.ts'
import type { Request } from '../../protocol/frame/request.ts'
import { checkAddress } from './name-limits.ts'

/** A broker's address inside its own network, if it differs from the address that clients get. */
export interface DirectAddress {
  readonly address: string
  /** Where the address is, seen from the NameServer: on its machine (loopback), in its network, or behind NAT. */
  readonly place: 'machine' | 'network' | 'elsewhere'
}

/**
 * Reads a broker's internal network address from its registration. Undefined if absent, or a remote loopback.
 * @throws MqError invalidParameter
 */
export function directAddressOf(request: Request): DirectAddress | undefined {
  const address = request.optionalText('directAddr')
  if (address === undefined) return undefined
  checkAddress(address)
  if (isLoopback(endpointOf(address).host))
    return isOnSameMachine(request) ? { address, place: 'machine' } : undefined
  // Detect NAT by the source address only: a Kubernetes service rewrites the destination even within its network.
  const hasOwnSource =
    request.optionalText(CONNECTION_ENDS_FIELD)?.startsWith(`${request.peer.address} `) === true
  return { address, place: hasOwnSource ? 'network' : 'elsewhere' }
}

/** Whether client and server see the same connection endpoints, so no NAT, port mapping or proxy is between. */
export function isUnmapped(request: Request): boolean {
  return (
    request.optionalText(CONNECTION_ENDS_FIELD) ===
    connectionEndsText(request.peer.address, request.peer.local)
  )
}

/** Whether the client runs on this machine. Loopback is no proof: `kubectl port-forward` and Podman use it too. */
export function isOnSameMachine(request: Request): boolean {
  return request.peer.isLocal === true && isUnmapped(request)
}
