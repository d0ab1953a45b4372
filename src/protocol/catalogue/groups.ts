import type { EntryKind } from './entry.ts'

const GROUP_STATES = ['active', 'draining', 'drained'] as const

export type GroupMember = {
  readonly name: string
  /** `host:port` for clients and other groups. */
  readonly address: string
  /** `host:port` for the other members of a Raft group. */
  readonly peerAddress?: string | undefined
  readonly machine: string
  /** The member's availability zone. Empty if it is not set. */
  readonly zone: string
}

/** A broker group in the catalogue. Its leader is not stored, so that elections do not depend on the keeper group. */
export type GroupEntry = {
  readonly state: (typeof GROUP_STATES)[number]
  readonly isRaft: boolean
  readonly takesTopics: boolean
  readonly members: readonly GroupMember[]
}

/** The broker groups of the cluster, by broker name. */
export const GROUPS: EntryKind<GroupEntry> = {
  name: 'group',
  keepsDeletions: true,
  read: (fields) => ({
    state: fields.word('state', GROUP_STATES),
    isRaft: fields.flag('isRaft'),
    takesTopics: fields.flag('takesTopics'),
    members: fields.objects('members', (member) => ({
      name: member.text('name'),
      address: member.text('address'),
      peerAddress: member.optionalText('peerAddress'),
      machine: member.text('machine'),
      zone: member.text('zone'),
    })),
  }),
}
