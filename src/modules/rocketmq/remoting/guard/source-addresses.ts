import type { CallerSource } from '../../../../access/caller.ts'
import type { Endpoint } from '../../../../base/host.ts'
import { type Peer, remoteOf, type StatedOrigin } from '../../../../base/peer.ts'
import { isLoopback } from '../../../../base/written/address.ts'
import { isProven } from '../../../../protocol/frame/origin.ts'

export type SourcePeer = Pick<Peer, 'isLocal' | 'origin'> & { readonly remote: Endpoint }

/** The IP address that a connection's requests come from, and any unproven address that it claims. */
type SourceAddress = Pick<CallerSource, 'claimed' | 'ip'>

/** Decides whether to trust the origin address that a connection reports (docs/reference/tools.md#addresses-in-the-audit-log). */
export class SourceAddresses {
  readonly #key: string | undefined
  readonly #byOrigin = new WeakMap<StatedOrigin, SourceAddress>()

  /** @param key verifies the proofs of reported addresses. Undefined without authentication */
  constructor(key: string | undefined) {
    this.#key = key
  }

  of(peer: SourcePeer): SourceAddress {
    const { origin } = peer
    if (origin?.address === undefined) return { ip: peer.remote.host }
    const source = this.#byOrigin.get(origin) ?? this.#sourceOf(peer, origin, origin.address)
    this.#byOrigin.set(origin, source)
    return source
  }

  ofRequest({ peer }: { readonly peer: Peer }): SourceAddress {
    const { ip: host, port } = remoteOf(peer)
    return this.of({ isLocal: peer.isLocal === true, origin: peer.origin, remote: { host, port } })
  }

  #sourceOf({ isLocal, remote }: SourcePeer, origin: StatedOrigin, stated: string): SourceAddress {
    const isHere = isLocal === true || isLoopback(remote.host)
    // A remote client that reports a loopback address means its own machine, so use the connection's address.
    if (isLoopback(stated) && !isHere) return { ip: remote.host }
    // Without authentication there are no policies, and programs on this machine are trusted.
    const isTrusted = this.#key === undefined ? isHere : isProven(origin, this.#key, remote)
    if (isTrusted || stated === remote.host) return { ip: stated }
    return { ip: remote.host, claimed: stated }
  }
}
