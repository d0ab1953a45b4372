import { MqError } from '../../base/errors.ts'
import type { ChangeProgress } from '../../broker/topics/replication/role-changes.ts'
import type { ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { isFirst, leaveMaster, type Successor } from '../master-slave/competitor.ts'
import type { OtherLog } from '../master-slave/last-record.ts'
import { MasterReplication } from '../master-slave/master-replication.ts'
import { countedEnd } from '../master-slave/other-slaves.ts'
import type { SlaveReplication } from '../master-slave/slave-replication.ts'
import { StandbyReplication } from '../master-slave/standby-replication.ts'
import type { GroupRequests } from '../registration/group-requests.ts'
import { registeredMembers } from '../registration/registered-members.ts'
import { noteForShards } from '../shard-folder.ts'
import { fetchForPromotion } from './bucket-rest.ts'
import { roleAfterFailure } from './role-after-failure.ts'
import type { Restart, RoleParts } from './role-parts.ts'
import { commitsAtSlaves } from './slave-commits.ts'
import { takeQueueEnds } from './slave-queue-ends.ts'

/** How long a slave that becomes the master waits until it has all messages of the running one. */
const CATCH_UP_MS_MAX = 600_000

/** How long the former master may take to start again as a slave. */
const HAND_OVER_MS_MAX = 30_000
const POLL_MS = 100

/** How long a broker that changes its role may not respond. */
const RESTART_MS = 3000

/** A master that was silent for longer before it was replaced may have stored more messages. */
const SILENT_MS_NOTED = 10_000

/** Another slave of the group. */
interface SlaveEnd {
  readonly address: string
  /** End of its messages that count; undefined if it does not respond. */
  readonly end: number | undefined
}

/** Makes a slave, or a master that stands by, the master of its group. */
export class Promotion {
  readonly #parts: RoleParts
  readonly #requests: GroupRequests
  /** Whether this slave is replacing a master that does not run. */
  #takesOver = false
  /** Whether this broker starts again as the master, or the present one hands over to it. */
  #isDecided = false
  /** Another slave that does the same, and comes first. */
  #yieldsTo: string | undefined
  /** Brokers that were registered when this change began. One that starts again is not. */
  #seen: readonly string[] = []
  /** Ends of the slaves that had more messages at an earlier attempt. One that has ended since is not registered. */
  readonly #ahead = new Map<string, number>()

  constructor(parts: RoleParts, requests: GroupRequests) {
    this.#parts = parts
    this.#requests = requests
  }

  /**
   * Called when another slave is being promoted. If this one is too, only the first of them continues.
   * @returns whether the other slave may become the master
   */
  yieldsTo(successor: Successor | undefined): boolean {
    const isFirstToo = successor !== undefined && isFirst(successor, this.#self)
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
    // without its address, only the stream tells whether it runs
    const isRunning = master !== undefined || (former === undefined && replication.isMasterUp)
    if (!isRunning) return this.#replace(replication, former, isForced)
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
    // no other slave may take over while nobody is the master
    this.#isDecided = true
    try {
      return await this.#exchange(replication, master, status)
    } catch (error) {
      this.#isDecided = false
      throw error
    }
  }

  /** Returns the master of this group if it runs: the former one, or another that has replaced it. */
  async #runningMaster(former: string | undefined): Promise<string | undefined> {
    this.#seen = await this.#others()
    const all = [...new Set([...(former ? [former] : []), ...this.#seen])]
    const roles = await Promise.all(all.map((address) => this.#requests.roleAt(address)))
    return all[roles.indexOf('master')]
  }

  /** Replaces a master that does not run. */
  async #replace(
    replication: SlaveReplication,
    former: string | undefined,
    isForced: boolean,
  ): Promise<ChangeProgress> {
    this.#takesOver = true
    this.#yieldsTo = undefined
    try {
      const slaves = await this.#takeSlaves(former, isForced)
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

  /** The old master of a group continues although it lacks the messages of its successor. */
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
    return this.#become({ role: { brokerRole: config.values.brokerRole, brokerId: 0 }, isEndSettled: true }, [
      `If the broker at ${replication.competitor} has accepted messages, they are missing here. To bring them back, run there: ternmq broker rebuild ${replication.competitor}. Then run the command that it prints. If it is a RocketMQ broker, first start TernMQ on its store as a slave.`,
    ])
  }

  /** What runs at an address. Waits a little if nothing responds: a broker may start again as the master. */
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
   * Makes the other slaves leave the master: if it was only suspended, it could still confirm messages
   * with their help. If this slave cannot take over, they stay.
   * @returns those that respond
   * @throws MqError refused when one of them has more messages than this slave, or may have
   */
  async #takeSlaves(master: string | undefined, isForced: boolean): Promise<OtherLog[]> {
    const registered = await this.#others()
    const ahead = [...this.#ahead].flatMap(([address, end]) => (end > this.#self.logEnd ? address : []))
    const expected = new Set([...registered, ...ahead])
    const all = new Set([...expected, ...this.#seen])
    if (master !== undefined) all.delete(master)
    const found = await Promise.all(
      [...all].map(async (address) => ({ address, end: await this.#endAt(address) })),
    )
    // a slave that was stopped cleanly is not registered any more
    const slaves = found.filter(({ address, end }) => end !== undefined || expected.has(address))
    this.#checkEnds(slaves, isForced)
    const { haSecret } = this.#parts.config.values
    const how = { master: master ?? '', secret: haSecret, successor: this.#self }
    const answers = await Promise.all(slaves.map(({ address }) => this.#leave(address, how)))
    const other = slaves[answers.indexOf('master')]
    if (other !== undefined)
      throw new MqError('refused', `the slave ${other.address} is becoming the master at the same time`)
    const later = slaves.map(({ address, end }, index) => {
      const answer = answers[index]
      return { address, end: typeof answer === 'number' && end !== 0 ? answer : end }
    })
    this.#checkEnds(later, isForced)
    return later.flatMap(({ address, end }) => (end === undefined ? [] : { address, logEnd: end }))
  }

  /** Like `countedEnd`. Waits a little for a broker that starts again. */
  async #endAt(address: string): Promise<number | undefined> {
    if ((await this.#roleSoonAt(address)) === 'none') return undefined
    return countedEnd(this.#requests, address, this.#parts.replication.status())
  }

  /** Like `leaveMaster`. Asks a broker again that starts at this moment, perhaps as the master. */
  async #leave(address: string, how: Parameters<typeof leaveMaster>[2]): ReturnType<typeof leaveMaster> {
    const end = await leaveMaster(this.#requests, address, how)
    if (end !== undefined || (await this.#roleSoonAt(address)) === 'none') return end
    return leaveMaster(this.#requests, address, how)
  }

  /** @throws MqError refused */
  #checkEnds(slaves: readonly SlaveEnd[], isForced: boolean): void {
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
      this.#ahead.set(address, end)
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
  async #others(): Promise<string[]> {
    const { config, client, host, namesrvAddrs, ownAddress } = this.#parts
    const { brokerName } = config.values
    const members = await registeredMembers(client, { brokerName, log: host.log, namesrvAddrs })
    return [...new Set(members.map(([, address]) => address))].filter((address) => address !== ownAddress)
  }

  /** @throws MqError refused if this slave lacks messages, or is strict and cannot rule that out */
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
    const problem = replication.lack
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

  /** The master does not run any more. */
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
    else if (silentMs > SILENT_MS_NOTED)
      notes.push(
        `The old master sent its last data ${Math.round(silentMs / 1000)} s ago. If it has stored messages after that, they are missing here.`,
      )
    const ifNot = replication.hadRocketmqMaster
      ? 'As a RocketMQ broker, it would take the name back otherwise, with its old messages.'
      : 'Until then it accepts no messages.'
    notes.push(
      `Before the old master starts again, set brokerRole=SLAVE and a brokerId in its settings that no other broker of ${config.values.brokerName} has. ${ifNot}${noteForShards(store.settings.rootDir)}`,
    )
    if (replication.hadRocketmqMaster)
      notes.push(
        'Topics, groups and offsets that changed in the last 5 s before the old master stopped can be missing here.',
      )
    const { brokerRole, note } = roleAfterFailure(config)
    return this.#become({ role: { brokerRole, brokerId: 0 }, former }, [...notes, note])
  }

  /** The master runs, and becomes a slave when this one has all of its messages. */
  async #exchange(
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
    const problem = replication.lack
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
    return this.#become({ role: { brokerRole: role, brokerId: 0 } }, [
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

  #become(how: Restart, notes: readonly string[]): ChangeProgress {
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

/** What to do about a refusal does not matter any more when the slave is the master. */
function withoutAdvice(reason: string): string {
  return reason.split('. ', 1)[0] ?? reason
}
