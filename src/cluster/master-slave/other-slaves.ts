import type { Clock, Logger } from '../../base/host.ts'
import type { ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { BUSY_MS_MAX, GroupRequests } from '../registration/group-requests.ts'
import { registeredMembers } from '../registration/registered-members.ts'

/** How often the slaves are compared again while there is no master. */
const COMPARE_MS = 5000

/**
 * Returns another broker's log end for comparison with this one: 0 if a later master has replaced its messages,
 * infinite if it has a later master's, undefined if it does not respond.
 */
export async function comparableLogEnd(
  requests: GroupRequests,
  address: string,
  own: ReplicationStatus,
): Promise<number | undefined> {
  if ((await requests.roleAt(address)) === 'none') return undefined
  const status = await requests.statusAt(address, BUSY_MS_MAX)
  if (!status) return requests.logEndAt(address)
  if (status.self.isDiverged || isOlder(status, own)) return 0
  return isOlder(own, status) ? Number.POSITIVE_INFINITY : status.self.logEnd
}

/** Whether one log's last messages are from a master that, according to the other log, was replaced. */
function isOlder(one: ReplicationStatus, other: ReplicationStatus): boolean {
  const [last, next] = [one.lastWritten, other.lastWritten]
  if (last === undefined || next === undefined) return false
  return other.epochs?.includes(last) === true && one.epochs?.includes(next) === false
}

interface OtherSlavesParts {
  readonly brokerName: string
  readonly clock: Clock
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly log: Logger
  readonly namesrvAddrs: readonly string[]
  readonly ownAddress: string
  readonly own: () => ReplicationStatus
}

/** Compares this slave with the others while there is no master, so that clients read from the most complete. */
export class OtherSlaves {
  /** Whether another slave has messages that are missing here. */
  hasMore = false
  readonly #parts: OtherSlavesParts
  #comparedMs = Number.NEGATIVE_INFINITY
  #isComparing = false

  constructor(parts: OtherSlavesParts) {
    this.#parts = parts
  }

  /** Resets the result. Called when this slave replicates a master again. */
  forget(): void {
    this.hasMore = false
    this.#comparedMs = Number.NEGATIVE_INFINITY
  }

  /** Compares the slaves' log ends. Called repeatedly while there is no master. */
  async compare(): Promise<void> {
    const { brokerName, clock, client, log, namesrvAddrs, own, ownAddress } = this.#parts
    if (this.#isComparing || clock.monoMs() - this.#comparedMs < COMPARE_MS) return
    this.#isComparing = true
    const members = await registeredMembers(client, { brokerName, log, namesrvAddrs })
    const slaves = members.flatMap(([id, address]) =>
      id === MASTER_ID || address === ownAddress ? [] : address,
    )
    const requests = new GroupRequests({ brokerName, client, log })
    const ends = await Promise.all(
      [...new Set(slaves)].map((slave) => comparableLogEnd(requests, slave, own())),
    )
    this.hasMore = ends.some((end = 0) => end > own().self.logEnd)
    this.#comparedMs = clock.monoMs()
    this.#isComparing = false
  }
}
