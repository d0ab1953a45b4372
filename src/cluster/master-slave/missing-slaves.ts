import type { ReplicaStatus } from '../../protocol/body/replication-status.ts'
import { NO_REPLICA } from '../../protocol/body/replication-status.ts'
import type { Member } from '../../replication/stream/handshake.ts'

type Slave = Pick<Member, 'address' | 'brokerId'>

const PROBLEM =
  'it is not connected any more. Start it, or another slave with its brokerId. ' +
  'If it was removed on purpose, lower the number of replicas: ternmq broker set-replicas'

/**
 * The TernMQ slaves since the start of this master. NameServers forget one that is down, so only its
 * master can tell that a copy is missing.
 */
export class MissingSlaves {
  #slaves: readonly Slave[] = []

  /** Called when a slave begins to copy. It replaces those with its address or id. */
  add({ address, brokerId }: Slave): void {
    const others = this.#slaves.filter((slave) => slave.address !== address && slave.brokerId !== brokerId)
    this.#slaves = [...others, { address, brokerId }]
  }

  /** Forgets all slaves except those with these addresses. */
  forget(except: readonly (string | undefined)[]): void {
    this.#slaves = this.#slaves.filter(({ address }) => except.includes(address))
  }

  /** @param present the slaves that are connected or refused now */
  list(present: readonly ReplicaStatus[]): ReplicaStatus[] {
    return this.#slaves
      .filter(({ address }) => !present.some((slave) => slave.address === address))
      .map((slave) => ({ ...NO_REPLICA, ...slave, problem: PROBLEM }))
  }
}
