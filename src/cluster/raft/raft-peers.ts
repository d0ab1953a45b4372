/** The members in `dLegerPeers`: `host:port` by name. */
export function raftPeersOf({ dLegerPeers }: { readonly dLegerPeers: string }): ReadonlyMap<string, string> {
  return new Map(peerEntriesOf(dLegerPeers))
}

/** The names in `preferredLeaderId`, the most preferred first. */
export function preferredLeadersOf({
  preferredLeaderId = '',
}: {
  readonly preferredLeaderId?: string
}): readonly string[] {
  return listOf(preferredLeaderId)
}

/** The brokerId of a member while it is not the leader. As with DLedger, n0 has 1. */
export function followerIdOf(name: string): number {
  return Number(name.slice(1)) + 1
}

/** The entries of `dLegerPeers` as written, including repeated names. */
export function peerEntriesOf(peers: string): (readonly [name: string, address: string])[] {
  return listOf(peers).map((entry) => [
    entry.slice(0, entry.indexOf('-')),
    entry.slice(entry.indexOf('-') + 1),
  ])
}

function listOf(text: string): string[] {
  return text
    .split(';')
    .map((entry) => entry.trim())
    .filter((entry) => entry !== '')
}
