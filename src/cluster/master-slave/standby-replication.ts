import type { Timer } from '../../base/host.ts'
import { endpointText } from '../../base/written/address.ts'
import type { Replication } from '../../broker/topics/replication/replication.ts'
import { NO_REPLICA, type ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { GroupRequests } from '../registration/group-requests.ts'
import { shardWarningText } from '../shard-folder.ts'
import type { Competitor, CompetitorReason } from './competitor.ts'
import { ownStatus } from './own-status.ts'
import type { ReplicationParts } from './replication-parts.ts'

/** Interval for checking whether the other broker has changed its role. */
const ROLE_CHECK_MS = 5000

/**
 * Standby for a configured master while another broker is the master or has the messages. It neither accepts nor
 * replicates messages until an operator decides, or the other broker changes its role.
 */
export class StandbyReplication implements Replication {
  readonly #parts: ReplicationParts
  /** Address of the other broker. */
  readonly competitor: string
  readonly #competitorHas: CompetitorReason
  readonly #isCompetitorRocketmq: boolean
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: ReplicationParts, { address, has, isRocketmq = false }: Competitor) {
    this.#parts = parts
    this.competitor = address
    this.#competitorHas = has
    this.#isCompetitorRocketmq = isRocketmq
  }

  /** Always true, so that clients use the competing broker instead of this standby. */
  readonly isMasterUp = true
  /** Why this broker accepts no messages, and what to do. */
  get problem(): string {
    if (this.#competitorHas === 'name') return this.problemWithMaster
    const { brokerName, storePathRootDir } = this.#parts.config
    const own = this.#ownAddress
    if (this.#competitorHas === 'moreMessages')
      return (
        `the slave at ${this.competitor} has messages of ${brokerName} that are missing here, so this broker accepts none. ` +
        `To continue with them, run: ternmq broker promote ${this.competitor}. ` +
        `Then set brokerRole=SLAVE and a brokerId from 1 for ${own}, and restart it.${shardWarningText(storePathRootDir)} ` +
        `To continue without these messages, run: ternmq broker promote ${own} --force`
      )
    return (
      `this broker has no messages, but the slave at ${this.competitor} has those of ${brokerName}, so this one accepts none. ` +
      `If the disk of ${own} is not mounted, mount it and restart. ` +
      `If the disk is lost, run: ternmq broker promote ${this.competitor}. Then set brokerRole=SLAVE and a brokerId from 1 for ${own}, and restart it.${shardWarningText(storePathRootDir)} ` +
      `To begin without messages, run: ternmq broker promote ${own} --force`
    )
  }

  /** Why this broker accepts no messages while the other broker is the master. */
  get problemWithMaster(): string {
    const { brokerName, storePathRootDir } = this.#parts.config
    const own = this.#ownAddress
    if (this.#isCompetitorRocketmq)
      return (
        `a RocketMQ broker at ${this.competitor} is the master of ${brokerName}, so this one accepts no messages. ` +
        `If that one was started by mistake, stop it, and run: ternmq broker promote ${own} --force. ` +
        `To let ${own} copy it instead, set brokerRole=SLAVE and a new brokerId from 1, and restart.${shardWarningText(storePathRootDir)} ` +
        'If both should be masters, set a different brokerName'
      )
    return (
      `another broker at ${this.competitor} is the master of ${brokerName}, so this one accepts no messages. ` +
      `To let ${own} copy the other one, set brokerRole=SLAVE and a brokerId from 1 for it, and restart it.${shardWarningText(storePathRootDir)} ` +
      'If both should be masters, set a different brokerName. ' +
      `To continue without the messages of the other one, stop that one first. Then run: ternmq broker promote ${own} --force`
    )
  }

  get #ownAddress(): string {
    return endpointText(this.#parts.broker.settings.advertised)
  }

  /**
   * Begins to poll the other broker's role.
   * @param onChanged called when that role has changed, so that this broker must search for competitors again
   */
  start(requests: GroupRequests, onChanged: () => void): void {
    const look = async (): Promise<void> => {
      const isChanged = await this.#hasOtherRole(requests)
      if (this.#isStopped) return
      if (isChanged) onChanged()
      else this.start(requests, onChanged)
    }
    this.#timer = this.#parts.host.clock.after(ROLE_CHECK_MS, () => void look())
  }

  async #hasOtherRole(requests: GroupRequests): Promise<boolean> {
    const role = await requests.roleAt(this.competitor)
    // Keep waiting if the other broker is down: it may be back soon, with messages that are missing here.
    if (role === 'none' || (role === 'master') === (this.#competitorHas === 'name')) return false
    // Two brokers that wait for each other must not both become the master.
    return role === 'master' || (await requests.statusAt(this.competitor))?.self.brokerId !== MASTER_ID
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  status(): ReplicationStatus {
    const { broker, processId, store } = this.#parts
    return {
      role: 'SLAVE',
      self: {
        ...NO_REPLICA,
        ...ownStatus(broker, processId, store),
        isInSync: false,
        problem: this.problem,
      },
      masterAddress: this.competitor,
      masterHaAddress: '',
      masterReadMs: 0,
      masterWriteMs: 0,
      slaves: [],
      copiesNeeded: 1,
    }
  }
}
