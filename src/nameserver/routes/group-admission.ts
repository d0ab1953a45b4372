import type { NameHolder } from '../../protocol/model/group-lineage.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { BrokerMember } from './broker-table.ts'
import type { RegisteredBroker } from './registered-broker.ts'

/**
 * Keeps other groups out of the routes of a Raft group, whose terms cannot be compared with theirs.
 * @param listed the registered brokers of this name
 * @returns the addresses that the registration removes; undefined if it is refused
 */
export function admitToGroup(
  { brokerAddr, brokerId, raftGroup, topics }: RegisteredBroker,
  holder: NameHolder,
  listed: readonly BrokerMember[],
): string[] | undefined {
  const addresses = Object.values(holder.members)
  if (raftGroup === undefined) {
    // members of 0.2.0 state no group. Without a newer one, nobody updates the holder's addresses
    const isGuarded = listed.some((member) => member.raftGroup === holder.id)
    const isJoining = brokerId !== MASTER_ID && topics.dataVersion.stateVersion === 0
    return isGuarded && !isJoining && !addresses.includes(brokerAddr) ? undefined : []
  }
  if (raftGroup !== holder.id) return undefined
  const isStranger = ({ address, dataVersion, raftGroup: group }: BrokerMember): boolean =>
    group === undefined
      ? brokerId === MASTER_ID && dataVersion.stateVersion > 0 && !addresses.includes(address)
      : group !== holder.id
  return listed.filter(isStranger).map(({ address }) => address)
}
