import type { Timer } from '../../base/host.ts'
import { endpointText } from '../../base/written/address.ts'
import type { Replication } from '../../broker/topics/replication/replication.ts'
import { NO_REPLICA, type ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { GroupRequests } from '../registration/group-requests.ts'
import { noteForShards } from '../shard-folder.ts'
import type { Competitor, CompetitorHas } from './competitor.ts'
import { ownStatus } from './own-status.ts'
import type { ReplicationParts } from './replication-parts.ts'

/** How often it looks whether the other broker has another role now. */
const LOOK_MS = 5000

/**
 * A broker that is a master by its settings, while another one is the master or has the messages.
 * It accepts no messages and copies none, until an operator decides what it should be, or the other
 * one has changed its role.
 */
export class StandbyReplication implements Replication {
  readonly #parts: ReplicationParts
  /** Address of the other broker. */
  readonly competitor: string
  readonly #competitorHas: CompetitorHas
  readonly #isCompetitorRocketmq: boolean
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: ReplicationParts, { address, has, isRocketmq = false }: Competitor) {
    this.#parts = parts
    this.competitor = address
    this.#competitorHas = has
    this.#isCompetitorRocketmq = isRocketmq
  }

  /** Clients should use the other broker. */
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
        `Then set brokerRole=SLAVE and a brokerId from 1 for ${own}, and restart it.${noteForShards(storePathRootDir)} ` +
        `To continue without these messages, run: ternmq broker promote ${own} --force`
      )
    return (
      `this broker has no messages, but the slave at ${this.competitor} has those of ${brokerName}, so this one accepts none. ` +
      `If the disk of ${own} is not mounted, mount it and restart. ` +
      `If the disk is lost, run: ternmq broker promote ${this.competitor}. Then set brokerRole=SLAVE and a brokerId from 1 for ${own}, and restart it.${noteForShards(storePathRootDir)} ` +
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
        `To let ${own} copy it instead, set brokerRole=SLAVE and a new brokerId from 1, and restart.${noteForShards(storePathRootDir)} ` +
        'If both should be masters, set a different brokerName'
      )
    return (
      `another broker at ${this.competitor} is the master of ${brokerName}, so this one accepts no messages. ` +
      `To let ${own} copy the other one, set brokerRole=SLAVE and a brokerId from 1 for it, and restart it.${noteForShards(storePathRootDir)} ` +
      'If both should be masters, set a different brokerName. ' +
      `To continue without the messages of the other one, stop that one first. Then run: ternmq broker promote ${own} --force`
    )
  }

  get #ownAddress(): string {
    return endpointText(this.#parts.broker.settings.advertised)
  }

  /**
   * Begins to look at the other broker.
   * @param onChanged called when it runs in another role: this one must search again, as at its start
   */
  start(requests: GroupRequests, onChanged: () => void): void {
    const look = async (): Promise<void> => {
      const isChanged = await this.#hasOtherRole(requests)
      if (this.#isStopped) return
      if (isChanged) onChanged()
      else this.start(requests, onChanged)
    }
    this.#timer = this.#parts.host.clock.after(LOOK_MS, () => void look())
  }

  async #hasOtherRole(requests: GroupRequests): Promise<boolean> {
    const role = await requests.roleAt(this.competitor)
    // the other broker may be back soon, with messages that are missing here
    if (role === 'none' || (role === 'master') === (this.#competitorHas === 'name')) return false
    // two brokers that wait for each other must not both become the master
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
