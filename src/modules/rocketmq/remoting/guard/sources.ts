import type { CallerSource } from '../../../../access/caller.ts'
import type { Endpoint } from '../../../../base/host.ts'
import { type Peer, remoteOf, type StatedOrigin } from '../../../../base/peer.ts'
import { isLoopback } from '../../../../base/written/address.ts'
import { isProven } from '../../../../protocol/frame/origin.ts'

export type SourcePeer = Pick<Peer, 'isLocal' | 'origin'> & { readonly remote: Endpoint }

/** Where the requests of a connection come from. */
type Source = Pick<CallerSource, 'claimed' | 'ip'>

/** Decides whether a connection counts as the address that it has stated (docs/tools/audit-log.md#addresses). */
export class Sources {
  readonly #key: string | undefined
  readonly #known = new WeakMap<StatedOrigin, Source>()

  /** @param key for proofs. Undefined without authentication */
  constructor(key: string | undefined) {
    this.#key = key
  }

  of(peer: SourcePeer): Source {
    const { origin } = peer
    if (origin?.address === undefined) return { ip: peer.remote.host }
    const source = this.#known.get(origin) ?? this.#sourceOf(peer, origin, origin.address)
    this.#known.set(origin, source)
    return source
  }

  ofRequest({ peer }: { readonly peer: Peer }): Source {
    const { ip: host, port } = remoteOf(peer)
    return this.of({ isLocal: peer.isLocal === true, origin: peer.origin, remote: { host, port } })
  }

  #sourceOf({ isLocal, remote }: SourcePeer, origin: StatedOrigin, stated: string): Source {
    const isHere = isLocal === true || isLoopback(remote.host)
    // a stated loopback address means the machine that has connected
    if (isLoopback(stated) && !isHere) return { ip: remote.host }
    // without authentication there are no policies, and programs on this machine are trusted
    const isTrusted = this.#key === undefined ? isHere : isProven(origin, this.#key, remote)
    if (isTrusted || stated === remote.host) return { ip: stated }
    return { ip: remote.host, claimed: stated }
  }
}
