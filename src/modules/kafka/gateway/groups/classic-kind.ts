import { ClassicGroup, type ClassicGroupOwner } from './classic-group.ts'
import { assignedPartitions } from './consumer-protocol.ts'
import { type ClassicGroupSnapshot, NO_BYTES } from './group-requests.ts'
import type { GroupKind, LiveGroup } from './live-group.ts'
import { decodeClassicGroup, storedFormOf } from './stored-group.ts'

/** The coordinator plug-in for classic groups, whose members assign the partitions themselves. */
export const CLASSIC_GROUPS: GroupKind<ClassicGroup> = {
  type: 'classic',
  open: (live, stored) => {
    const owner: ClassicGroupOwner = {
      get initialDelayMs() {
        return live.parts.settings.kafkaInitialRebalanceDelayMs
      },
      newMemberId: (prefix) => live.newMemberId(prefix),
      joined: (member) => live.listed.registerMember(member),
      left: (member, why) => live.left(member, why),
      settled: (settled) => storeSnapshot(live, group, settled),
    }
    const group = new ClassicGroup(owner, live.nowMs, decodeClassicGroup(stored))
    for (const member of group.members.all) live.listed.registerMember(member)
    publishAssignments(live, group)
    return group
  },
}

function storeSnapshot(live: LiveGroup, group: ClassicGroup, settled: ClassicGroupSnapshot): void {
  const { generation, members, protocol, state } = group
  live.store(storedFormOf(settled))
  if (state === 'CompletingRebalance') return
  if (members.size === 0) live.listed.clear()
  else publishAssignments(live, group)
  live.parts.log.info(
    { group: live.name, generation, members: members.size, protocol },
    'the members of a Kafka group have changed',
  )
}

function publishAssignments({ listed }: LiveGroup, { members, protocolType }: ClassicGroup): void {
  listed.assigned((id) => assignedPartitions(protocolType, members.get(id)?.assignment ?? NO_BYTES))
}
