import { peerEntriesOf } from '../../cluster/raft/raft-peers.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type Assignment, type Machine, peerAddressOf } from '../../protocol/catalogue/machines.ts'
import type { MachineMember } from './machine-state.ts'

type PeerEntry = readonly [name: string, address: string]

/** Formats peers as a `dLegerPeers` value. If a name repeats, its last address wins. */
export function peersText(entries: readonly PeerEntry[]): string {
  return [...new Map(entries)]
    .map((entry) => entry.join('-'))
    .sort()
    .join(';')
}

/** Updates each member's `peers` with the current addresses of the members on this machine. */
export function withLocalPeers(
  members: readonly MachineMember[],
  addressOf: (slot: number) => string,
): MachineMember[] {
  return members.map((member) => {
    const entries = [...peerEntriesOf(member.peers), ...entriesOf(member.group, members, addressOf)]
    return member.name === '' ? member : { ...member, peers: peersText(entries) }
  })
}

/** Returns a member's `dLegerPeers` from the catalogue's current and assigned members. Unchanged for a new group. */
export function peersFromCatalogue(
  { group, name, peers }: MachineMember,
  log: EntryLog,
  machines: readonly Machine[],
): string {
  const seated = (log.get(GROUPS, group)?.members ?? []).flatMap((each): PeerEntry[] =>
    each.peerAddress ? [[each.name, each.peerAddress]] : [],
  )
  if (name === '' || seated.length === 0) return peers
  const assigned = machines.flatMap((machine) =>
    entriesOf(group, machine.members, (slot) => peerAddressOf(machine, slot)),
  )
  return peersText([...seated, ...assigned])
}

function entriesOf(
  group: string,
  members: readonly Assignment[],
  addressOf: (slot: number) => string,
): PeerEntry[] {
  return members
    .filter((each) => each.group === group && each.name !== '')
    .map(({ name, slot }) => [name, addressOf(slot)])
}
