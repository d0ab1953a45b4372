import { MqError } from '../../base/errors.ts'
import type { ChangeProgress, RoleChanges } from '../../broker/topics/replication/role-changes.ts'
import { isValidProof, proofOf } from '../../replication/stream/handshake.ts'
import type { Successor } from '../master-slave/competitor.ts'
import { MasterReplication } from '../master-slave/master-replication.ts'
import { SlaveReplication } from '../master-slave/slave-replication.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import { LongChange } from './long-change.ts'
import { Promotion } from './promotion.ts'
import type { RoleParts } from './role-parts.ts'
import { SlaveRebuild } from './slave-rebuild.ts'

/** Maximum lag of a slave that takes over from a running master, as nobody accepts messages while it catches up. */
const LAG_BYTES_MAX = 4 * 1024 * 1024

/** Changes between master and slave while the process runs. */
export class BrokerRoles implements RoleChanges {
  readonly #parts: RoleParts
  readonly #requests: GroupRequests
  readonly #promotion: Promotion
  readonly #change: LongChange<ChangeProgress>
  /** Address of the slave to which this master is handing over its role. */
  #handedTo: string | undefined

  constructor(parts: RoleParts) {
    this.#parts = parts
    const { config, client, host } = parts
    this.#requests = new GroupRequests({ client, log: host.log, brokerName: config.values.brokerName })
    this.#promotion = new Promotion(parts, this.#requests)
    this.#change = new LongChange(host.clock)
  }

  async promote(isForced: boolean): Promise<ChangeProgress> {
    const progress = await this.#change.result(() => this.#promotion.run(isForced))
    return progress ?? { isDone: false, notes: [] }
  }

  handOver(slaveAddress: string): void {
    const { config, replication, restart } = this.#parts
    if (this.#handedTo !== undefined && this.#handedTo !== slaveAddress)
      throw new MqError('refused', `the slave ${this.#handedTo} is becoming the master`)
    const lagBytes = replication instanceof MasterReplication ? replication.lagOf(slaveAddress) : undefined
    if (!(replication instanceof MasterReplication) || lagBytes === undefined)
      throw new MqError('refused', `the slave ${slaveAddress} does not copy this broker`)
    if (lagBytes > LAG_BYTES_MAX)
      throw new MqError('busy', `the slave ${slaveAddress} still has to copy ${lagBytes} bytes`)
    const { givenRole } = config
    const brokerId = replication.freeId(givenRole.brokerRole === 'SLAVE' ? givenRole.brokerId : 1)
    this.#handedTo = slaveAddress
    restart({ role: { brokerRole: 'SLAVE', brokerId }, handTo: slaveAddress })
  }

  leaveMaster(master: string, successor?: Successor): number {
    const { replication, store } = this.#parts
    if (replication instanceof MasterReplication || !this.#promotion.yieldsTo(successor))
      throw new MqError('busy', 'this broker is the master, or is becoming it')
    if (replication instanceof SlaveReplication) replication.leave(master)
    return store.log.end
  }

  setReplicas(count: number): void {
    const { replication } = this.#parts
    if (!(replication instanceof MasterReplication))
      throw new MqError('refused', 'this broker is a slave: set the number of replicas at its master')
    replication.lowerReplicas(count)
  }

  isMember(proof: string, master: string): boolean {
    const { haSecret } = this.#parts.config.values
    return haSecret !== '' && isValidProof(proof, proofOf(haSecret, 'successor', [master]))
  }

  hasSlaveAt(ip: string): boolean {
    const { replication } = this.#parts
    return replication instanceof MasterReplication && replication.hasSlaveAt(ip)
  }

  async rebuild(isForced: boolean): Promise<ChangeProgress> {
    const { replication, restart } = this.#parts
    if (!(replication instanceof SlaveReplication))
      throw new MqError('refused', 'this broker is the master: only slaves can be rebuilt')
    const rebuild = new SlaveRebuild({ ...this.#parts, requests: this.#requests })
    const notes = await rebuild.plan(replication, isForced)
    restart({})
    return { isDone: true, notes }
  }
}
