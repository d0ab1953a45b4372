import { peerEntriesOf } from '../../cluster/raft/raft-peers.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type Assignment, type Machine, peerAddressOf } from '../../protocol/catalogue/machines.ts'
import type { Member } from './machine-state.ts'

type PeerEntry = readonly [name: string, address: string]

/** Returns a value of `dLegerPeers`. The last address of a name counts. */
export function peersText(entries: readonly PeerEntry[]): string {
  return [...new Map(entries)]
    .map((entry) => entry.join('-'))
    .sort()
    .join(';')
}

/** Puts the present addresses of a machine's members into their `peers`. */
export function withLocalPeers(members: readonly Member[], addressOf: (slot: number) => string): Member[] {
  return members.map((member) => {
    const entries = [...peerEntriesOf(member.peers), ...entriesOf(member.group, members, addressOf)]
    return member.name === '' ? member : { ...member, peers: peersText(entries) }
  })
}

/** Returns those members of its group that have a seat or an assignment. A group that has not begun keeps its list. */
export function recordedPeers(
  { group, name, peers }: Member,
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
