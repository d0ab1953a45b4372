import type { NameHolder } from '../../protocol/model/group-lineage.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { BrokerMember } from './broker-table.ts'
import type { RegisteredBroker } from './registered-broker.ts'

/**
 * Checks a registration under a Raft group's name. Other groups are kept out: their terms are not comparable.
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
    // 0.2.0 members report no Raft group, so check their address, but only if a newer member keeps the list current.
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
