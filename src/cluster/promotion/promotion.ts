import { MqError } from '../../base/errors.ts'
import type { ChangeProgress } from '../../broker/topics/replication/role-changes.ts'
import type { ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { leaveMaster, type Successor, winsPromotion } from '../master-slave/competitor.ts'
import type { OtherLog } from '../master-slave/last-record.ts'
import { MasterReplication } from '../master-slave/master-replication.ts'
import { comparableLogEnd } from '../master-slave/other-slaves.ts'
import type { SlaveReplication } from '../master-slave/slave-replication.ts'
import { StandbyReplication } from '../master-slave/standby-replication.ts'
import type { GroupRequests } from '../registration/group-requests.ts'
import { registeredMembers } from '../registration/registered-members.ts'
import { shardWarningText } from '../shard-folder.ts'
import { fetchForPromotion } from './bucket-rest.ts'
import { roleAfterFailure } from './role-after-failure.ts'
import type { RestartOptions, RoleParts } from './role-parts.ts'
import { commitsAtSlaves } from './slave-commits.ts'
import { takeQueueEnds } from './slave-queue-ends.ts'

/** How long a slave that becomes the master waits until it has all messages of the running one. */
const CATCH_UP_MS_MAX = 600_000

/** How long the former master may take to start again as a slave. */
const HAND_OVER_MS_MAX = 30_000
const POLL_MS = 100

/** How long a broker may be unresponsive while it changes its role. */
const RESTART_MS = 3000

/** If the old master was silent for longer than this, the operator is told that messages may be missing. */
const SILENT_WARNING_MS = 10_000

/** Another slave of the group, with its log end. */
interface SlaveEnd {
  readonly address: string
  /** The slave's log end, for comparison with this one. Undefined if the slave does not respond. */
  readonly end: number | undefined
}

/** Promotes a slave, or a master in standby, to the master of its group. */
export class Promotion {
  readonly #parts: RoleParts
  readonly #requests: GroupRequests
  /** Whether this slave is replacing a master that does not run. */
  #takesOver = false
  /** Whether the promotion is final: this broker is restarting as the master, or the current master is handing over. */
  #isDecided = false
  /** Another slave that is being promoted at the same time, and has priority. */
  #yieldsTo: string | undefined
  /** Brokers that were registered when this promotion began. A restarting broker is not registered. */
  #registeredAtStart: readonly string[] = []
  /**
   * Log ends of the slaves that had more messages at an earlier attempt. They may have stopped and unregistered since.
   */
  readonly #slavesAhead = new Map<string, number>()

  constructor(parts: RoleParts, requests: GroupRequests) {
    this.#parts = parts
    this.#requests = requests
  }

  /**
   * Called when another slave is being promoted. If this one is too, only the one with priority continues.
   * @returns whether the other slave may become the master
   */
  yieldsTo(successor: Successor | undefined): boolean {
    const isFirstToo = successor !== undefined && winsPromotion(successor, this.#self)
    if (this.#isDecided || (this.#takesOver && !isFirstToo)) return false
    if (this.#takesOver) this.#yieldsTo = successor?.address
    return true
  }

  get #self(): Successor {
    const { ownAddress, store } = this.#parts
    return { address: ownAddress, logEnd: store.log.end }
  }

  /**
   * Makes this broker the master.
   * @throws MqError refused with what to do instead
   */
  async run(isForced: boolean): Promise<ChangeProgress> {
    const { replication } = this.#parts
    if (replication instanceof MasterReplication) throw new MqError('refused', 'this broker is the master')
    if (replication instanceof StandbyReplication) return this.#resume(replication, isForced)
    const former = await replication.masterAddress()
    const master = await this.#runningMaster(former)
    // Without the master's address, only the replication stream shows whether it runs.
    const isRunning = master !== undefined || (former === undefined && replication.isMasterUp)
    if (!isRunning) return this.#replaceFailedMaster(replication, former, isForced)
    const status = master === undefined ? undefined : await this.#requests.statusAt(master)
    if (master === undefined || !status)
      throw new MqError(
        'refused',
        `the master ${master ?? ''} is running, and cannot become a slave by a request. Stop it when ternmq broker replication shows no lag, then run this command again`,
      )
    if (!isForced && !replication.refusal)
      throw new MqError(
        'refused',
        `the master ${master} is running. For a planned change, add --force: this slave gets all messages first, and the master becomes a slave`,
      )
    // No other slave may take over during the handover, while nobody is the master.
    this.#isDecided = true
    try {
      return await this.#swapRoles(replication, master, status)
    } catch (error) {
      this.#isDecided = false
      throw error
    }
  }

  /** Returns the master of this group if it runs: the former one, or another that has replaced it. */
  async #runningMaster(former: string | undefined): Promise<string | undefined> {
    this.#registeredAtStart = await this.#otherRegisteredBrokers()
    const all = [...new Set([...(former ? [former] : []), ...this.#registeredAtStart])]
    const roles = await Promise.all(all.map((address) => this.#requests.roleAt(address)))
    return all[roles.indexOf('master')]
  }

  /** Replaces a master that does not run. */
  async #replaceFailedMaster(
    replication: SlaveReplication,
    former: string | undefined,
    isForced: boolean,
  ): Promise<ChangeProgress> {
    this.#takesOver = true
    this.#yieldsTo = undefined
    try {
      const slaves = await this.#detachSlaves(former, isForced)
      const { host, store } = this.#parts
      const notes = store.tier ? await fetchForPromotion(store.tier, isForced) : []
      replication.takeCommits(
        await commitsAtSlaves({ requests: this.#requests, store, log: host.log }, slaves),
      )
      if (!replication.hasReachedMaster)
        await takeQueueEnds({ requests: this.#requests, store, log: host.log }, slaves)
      const compared = await Promise.all(
        slaves.filter(({ logEnd }) => logEnd > 0).map(({ address }) => this.#requests.statusAt(address)),
      )
      if (this.#yieldsTo !== undefined)
        throw new MqError('refused', `the slave ${this.#yieldsTo} is becoming the master at the same time`)
      replication.compared(compared.flatMap((status) => status?.caughtUpId ?? []))
      return this.#takeOver(replication, { former, isForced }, notes)
    } catch (error) {
      this.#takesOver = false
      throw error
    }
  }

  /** Makes a master in standby the master again, although it lacks its successor's messages. */
  async #resume(replication: StandbyReplication, isForced: boolean): Promise<ChangeProgress> {
    const { config } = this.#parts
    const role = await this.#roleSoonAt(replication.competitor)
    if (role === 'master') throw new MqError('refused', replication.problemWithMaster)
    if (!isForced)
      throw new MqError(
        'refused',
        role === 'slave'
          ? replication.problem
          : `the broker at ${replication.competitor} has messages that are not here. It does not respond now: start it, or add --force to continue without them`,
      )
    return this.#restartAsMaster(
      { role: { brokerRole: config.values.brokerRole, brokerId: 0 }, isEndSettled: true },
      [
        `If the broker at ${replication.competitor} has accepted messages, they are missing here. To bring them back, run there: ternmq broker rebuild ${replication.competitor}. Then run the command that it prints. If it is a RocketMQ broker, first start TernMQ on its store as a slave.`,
      ],
    )
  }

  /** Returns the role of the broker at an address. Retries briefly, as a broker may be restarting as the master. */
  async #roleSoonAt(address: string): Promise<'master' | 'slave' | 'none'> {
    const { clock } = this.#parts.host
    const untilMs = clock.monoMs() + RESTART_MS
    for (;;) {
      const role = await this.#requests.roleAt(address)
      if (role !== 'none' || clock.monoMs() > untilMs) return role
      await this.#pause()
    }
  }

  /**
   * Disconnects the other slaves from the old master, which could still confirm messages with them if it was only
   * suspended. They stay connected if this slave cannot take over.
   * @returns the slaves that respond
   * @throws MqError refused when one of them has, or may have, more messages than this slave
   */
  async #detachSlaves(master: string | undefined, isForced: boolean): Promise<OtherLog[]> {
    const registered = await this.#otherRegisteredBrokers()
    const ahead = [...this.#slavesAhead].flatMap(([address, end]) => (end > this.#self.logEnd ? address : []))
    const expected = new Set([...registered, ...ahead])
    const all = new Set([...expected, ...this.#registeredAtStart])
    if (master !== undefined) all.delete(master)
    const found = await Promise.all(
      [...all].map(async (address) => ({ address, end: await this.#logEndAt(address) })),
    )
    // Ignore a slave that was stopped cleanly, and is therefore no longer registered.
    const slaves = found.filter(({ address, end }) => end !== undefined || expected.has(address))
    this.#checkLogEnds(slaves, isForced)
    const { haSecret } = this.#parts.config.values
    const how = { master: master ?? '', secret: haSecret, successor: this.#self }
    const answers = await Promise.all(slaves.map(({ address }) => this.#detachFromMaster(address, how)))
    const other = slaves[answers.indexOf('master')]
    if (other !== undefined)
      throw new MqError('refused', `the slave ${other.address} is becoming the master at the same time`)
    const later = slaves.map(({ address, end }, index) => {
      const answer = answers[index]
      return { address, end: typeof answer === 'number' && end !== 0 ? answer : end }
    })
    this.#checkLogEnds(later, isForced)
    return later.flatMap(({ address, end }) => (end === undefined ? [] : { address, logEnd: end }))
  }

  /** Requests another slave's log end for comparison with this one. Waits briefly for a restarting broker. */
  async #logEndAt(address: string): Promise<number | undefined> {
    if ((await this.#roleSoonAt(address)) === 'none') return undefined
    return comparableLogEnd(this.#requests, address, this.#parts.replication.status())
  }

  /** Asks a slave to disconnect from its master. Retries for a broker that is just starting, perhaps as the master. */
  async #detachFromMaster(
    address: string,
    how: Parameters<typeof leaveMaster>[2],
  ): ReturnType<typeof leaveMaster> {
    const end = await leaveMaster(this.#requests, address, how)
    if (end !== undefined || (await this.#roleSoonAt(address)) === 'none') return end
    return leaveMaster(this.#requests, address, how)
  }

  /** Checks the other slaves' log ends. @throws MqError refused if one may have more messages than this slave */
  #checkLogEnds(slaves: readonly SlaveEnd[], isForced: boolean): void {
    for (const { address, end } of slaves) {
      if (end === undefined) {
        if (isForced) continue
        throw new MqError(
          'refused',
          `the slave ${address} does not respond, and may have messages that are missing here. Start it first, or add --force`,
        )
      }
      const missing = end - this.#parts.store.log.end
      if (missing <= 0) continue
      this.#slavesAhead.set(address, end)
      const has = Number.isFinite(missing)
        ? `${missing} more bytes of messages`
        : 'messages of a later master, which are missing here'
      throw new MqError(
        'refused',
        `the slave ${address} has ${has}. Promote it instead (a RocketMQ broker: set brokerRole=ASYNC_MASTER and restart it). To lose them, stop it first, and add --force`,
      )
    }
  }

  /**
   * Addresses of the other registered brokers of this group. A slave that has just become the master
   * is one of them.
   */
  async #otherRegisteredBrokers(): Promise<string[]> {
    const { config, client, host, namesrvAddrs, ownAddress } = this.#parts
    const { brokerName } = config.values
    const members = await registeredMembers(client, { brokerName, log: host.log, namesrvAddrs })
    return [...new Set(members.map(([, address]) => address))].filter((address) => address !== ownAddress)
  }

  /** @throws MqError refused if this slave lacks messages or, with strictReplication, cannot rule that out */
  #checkComplete(replication: SlaveReplication): void {
    const { config, cut, store } = this.#parts
    const { refusal } = replication
    if (refusal)
      throw new MqError(
        'refused',
        `the master had refused this slave: ${withoutAdvice(refusal.reason)}. Messages that only the master has are missing here. Start the master or promote another slave. To lose these messages, add --force`,
      )
    if (store.log.files.isEmpty)
      throw new MqError(
        'refused',
        'this slave has no messages yet. If its group has none either, add --force; otherwise promote another slave, or start the master',
      )
    if (store.log.end < cut.completeAt)
      throw new MqError(
        'refused',
        `this slave is being rebuilt, and has its log only up to ${store.log.end} of ${cut.completeAt}. Start the master or promote another slave. To lose the rest, add --force`,
      )
    const problem = replication.missingDataProblem
    if (problem !== undefined)
      throw new MqError(
        'refused',
        `this slave is incomplete: ${withoutAdvice(problem)}. Start the master or promote another slave. To promote it anyway, add --force`,
      )
    if (config.values.strictReplication && !replication.hasCaughtUp)
      throw new MqError(
        'refused',
        'this slave has not caught up with a master since its start, so it may lack messages (strictReplication). Start the master or promote another slave. To promote it anyway, add --force',
      )
  }

  /** Completes the promotion when the old master no longer runs. */
  #takeOver(
    replication: SlaveReplication,
    { former, isForced }: { readonly former: string | undefined; readonly isForced: boolean },
    notes: string[],
  ): ChangeProgress {
    const { config, cut, store } = this.#parts
    const { refusal } = replication
    const silentMs = replication.status().self.lagMs
    if (!isForced) this.#checkComplete(replication)
    replication.takingOver()
    if (store.damage.problem !== undefined)
      notes.push('The log of this broker is incomplete. Run ternmq doctor to see what it waits for.')
    if (cut.completeAt > 0) cut.forget()
    if (refusal)
      notes.push(
        `Its master had refused this slave: ${withoutAdvice(refusal.reason)}. Messages that only the master has are missing here.`,
      )
    else if (!replication.hasReachedMaster)
      notes.push(
        'This slave has not reached the old master since it started. If messages were stored while it was away, they are missing here.',
      )
    else if (silentMs > SILENT_WARNING_MS)
      notes.push(
        `The old master sent its last data ${Math.round(silentMs / 1000)} s ago. If it has stored messages after that, they are missing here.`,
      )
    const ifNot = replication.hadRocketmqMaster
      ? 'As a RocketMQ broker, it would take the name back otherwise, with its old messages.'
      : 'Until then it accepts no messages.'
    notes.push(
      `Before the old master starts again, set brokerRole=SLAVE and a brokerId in its settings that no other broker of ${config.values.brokerName} has. ${ifNot}${shardWarningText(store.settings.rootDir)}`,
    )
    if (replication.hadRocketmqMaster)
      notes.push(
        'Topics, groups and offsets that changed in the last 5 s before the old master stopped can be missing here.',
      )
    const { brokerRole, note } = roleAfterFailure(config)
    return this.#restartAsMaster({ role: { brokerRole, brokerId: 0 }, former }, [...notes, note])
  }

  /** Swaps roles with a running master, which becomes a slave when this one has all its messages. */
  async #swapRoles(
    replication: SlaveReplication,
    master: string,
    { copiesNeeded, role }: ReplicationStatus,
  ): Promise<ChangeProgress> {
    if (!replication.isMasterUp)
      throw new MqError(
        'refused',
        `this slave does not copy the master ${master}${replication.refusal ? `: ${replication.refusal.reason}` : ''}. ` +
          'Run this command again when ternmq broker replication shows that it does. ' +
          'If it should become the master without the missing messages, stop the other one first',
      )
    const problem = replication.missingDataProblem
    if (problem !== undefined) throw new MqError('refused', `this slave is incomplete: ${problem}`)
    const { inSyncReplicas } = this.#parts.config.values
    if (role === 'SYNC_MASTER' && inSyncReplicas < copiesNeeded)
      throw new MqError(
        'refused',
        `the master ${master} has inSyncReplicas=${copiesNeeded}, and this slave ${inSyncReplicas}: as the master, it would confirm messages with fewer copies. Set inSyncReplicas=${copiesNeeded} in its settings, and restart it first`,
      )
    await this.#askToHandOver(master)
    const end = await this.#endOfSlave(master)
    const { log } = this.#parts.store
    if (log.end < end)
      throw new MqError(
        'refused',
        `the old master ${master} is a slave now, but this one lacks ${end - log.end} of its bytes. To make the old master the master again, run: ternmq broker promote ${master}`,
      )
    replication.hasAllMessages()
    return this.#restartAsMaster({ role: { brokerRole: role, brokerId: 0 } }, [
      `The old master ${master} is a slave now.`,
    ])
  }

  async #askToHandOver(master: string): Promise<void> {
    const { clock } = this.#parts.host
    const untilMs = clock.monoMs() + CATCH_UP_MS_MAX
    for (;;) {
      const extFields = { slaveAddress: this.#parts.ownAddress }
      const { code, remark } = await this.#requests.invoke(master, RequestCode.TERN_HAND_OVER, extFields)
      if (code === ResponseCode.SUCCESS) return
      if (code !== ResponseCode.SYSTEM_BUSY || clock.monoMs() > untilMs)
        throw new MqError('refused', `the master ${master} did not hand over: ${remark ?? `code ${code}`}`)
      await this.#pause()
    }
  }

  /** Waits until the old master is a slave, and returns the end of its log. */
  async #endOfSlave(master: string): Promise<number> {
    const { clock } = this.#parts.host
    const untilMs = clock.monoMs() + HAND_OVER_MS_MAX
    while (clock.monoMs() < untilMs) {
      await this.#pause()
      const status = await this.#requests.statusAt(master)
      if (status?.role === 'SLAVE') return status.self.logEnd
    }
    throw new MqError(
      'refused',
      `the master ${master} did not become a slave within 30 s: see its log. If it has stopped, run this command again`,
    )
  }

  #restartAsMaster(how: RestartOptions, notes: readonly string[]): ChangeProgress {
    this.#isDecided = true
    this.#parts.restart(how)
    return { isDone: true, notes }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#parts.host.clock.after(POLL_MS, resolve)
    })
  }
}

/** Cuts the advice off a refusal text, because it no longer applies once the slave is the master. */
function withoutAdvice(reason: string): string {
  return reason.split('. ', 1)[0] ?? reason
}
