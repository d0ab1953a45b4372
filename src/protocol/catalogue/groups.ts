import type { Kind } from './entry.ts'

const GROUP_STATES = ['active', 'draining', 'drained'] as const

export type GroupMember = {
  readonly name: string
  /** `host:port` for clients and other groups. */
  readonly address: string
  /** `host:port` for the other members of a Raft group. */
  readonly peerAddress?: string | undefined
  readonly machine: string
  /** Empty if it is not set. */
  readonly zone: string
}

/** It names no leader: elections must not need the keeper. */
export type GroupEntry = {
  readonly state: (typeof GROUP_STATES)[number]
  readonly isRaft: boolean
  readonly takesTopics: boolean
  readonly members: readonly GroupMember[]
}

/** By broker name. */
export const GROUPS: Kind<GroupEntry> = {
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
