import { NO_REPLICA, type ReplicaStatus } from '../../protocol/body/replication-status.ts'
import type { HaIdentity } from '../../replication/stream/handshake.ts'

type Slave = Pick<HaIdentity, 'address' | 'brokerId'>

const MISSING_SLAVE_TEXT =
  'it is not connected any more. Start it, or another slave with its brokerId. ' +
  'If it was removed on purpose, lower the number of replicas: ternmq broker set-replicas'

/**
 * Remembers the TernMQ slaves since this master started. NameServers forget a slave that is down, so only the master
 * can report it as missing.
 */
export class MissingSlaves {
  #slaves: readonly Slave[] = []

  /** Called when a slave begins to replicate. Replaces known slaves with the same address or id. */
  add({ address, brokerId }: Slave): void {
    const others = this.#slaves.filter((slave) => slave.address !== address && slave.brokerId !== brokerId)
    this.#slaves = [...others, { address, brokerId }]
  }

  /** Forgets all slaves except those with these addresses. */
  forget(except: readonly (string | undefined)[]): void {
    this.#slaves = this.#slaves.filter(({ address }) => except.includes(address))
  }

  /** Returns the statuses of the missing slaves. @param present the slaves that are connected or refused now */
  list(present: readonly ReplicaStatus[]): ReplicaStatus[] {
    return this.#slaves
      .filter(({ address }) => !present.some((slave) => slave.address === address))
      .map((slave) => ({ ...NO_REPLICA, ...slave, problem: MISSING_SLAVE_TEXT }))
  }
}
