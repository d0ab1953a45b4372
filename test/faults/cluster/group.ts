import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { decodeReplicationStatus, type RaftStatus } from '#ternmq/protocol/body/replication-status.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { Site } from '../../crash/replication/site.ts'
import { until } from '../../harness/eventually.ts'
import { freePorts } from '../../harness/free-ports.ts'
import type { Lab } from '../lab.ts'
import { interop } from './interop.ts'
import type { Machine } from './network.ts'
import { PATIENCE_MS } from './patience.ts'
import { Requests } from './requests.ts'

const STATUS_MS_MAX = 500

export interface Member {
  /** Its dLegerSelfId. */
  readonly name: string
  /** `host:port` for clients. */
  readonly address: string
  readonly machine: Machine
  readonly site: Site
}

export interface GroupOptions {
  readonly brokerName: string
  /** One for each member. */
  readonly machines: readonly Machine[]
  readonly namesrvAddr: string
  /** Whether each member has a disk of its own, which can be full. */
  readonly hasDisks?: boolean
  readonly settings?: Readonly<Record<string, string>>
  /** Unlike `settings`, they replace those of `Site`. */
  readonly flags?: Readonly<Record<string, string>>
}

/** A Raft group whose members are processes. */
export class Group {
  readonly brokerName: string
  readonly members: readonly Member[]
  readonly #requests: Requests
  #leader: Member | undefined
  #term = 0

  private constructor(lab: Lab, brokerName: string, members: readonly Member[]) {
    this.brokerName = brokerName
    this.members = members
    this.#requests = new Requests(lab.cleanup)
  }

  /** Starts the members, and waits until the group is whole. */
  static async start(lab: Lab, options: GroupOptions): Promise<Group> {
    const { brokerName, hasDisks = false, machines, namesrvAddr, settings } = options
    const seats = []
    for (const [index, machine] of machines.entries())
      seats.push({ name: `n${index}`, machine, ports: await freePorts() })
    const dLegerPeers = seats.map(({ machine, name, ports }) => `${name}-${machine.host}:${ports.raft}`)
    const dir = lab.newDir(brokerName)
    const members = seats.map(({ machine, name, ports }) => {
      const file = join(dir, `${name}.conf`)
      const lines = Object.entries({
        enableDLegerCommitLog: 'true',
        dLegerPeers: dLegerPeers.join(';'),
        dLegerSelfId: name,
        bindAddress: machine.host,
        haSecret: 'a secret of the fault tests',
        ...settings,
      })
      writeFileSync(file, lines.map(([key, value]) => `${key}=${value}\n`).join(''))
      const site = new Site(lab, ports, hasDisks, {
        prefix: machine.prefix,
        args: ['-c', file, '--insecure-open'],
      })
      return { name, machine, site, address: `${machine.host}:${ports.broker}` }
    })
    await Promise.all(members.map(({ site }) => site.start({ brokerName, namesrvAddr, ...options.flags })))
    const group = new Group(lab, brokerName, members)
    await group.untilWhole()
    return group
  }

  /** The leader at the end of the last `untilWhole`. */
  get leader(): Member {
    if (!this.#leader) throw new Error('the group was never whole')
    return this.#leader
  }

  /** The term of `leader`. */
  get term(): number {
    return this.#term
  }

  get followers(): Member[] {
    return this.members.filter((member) => member !== this.leader)
  }

  /** @returns undefined if the member does not respond */
  async statusAt({ address }: Member): Promise<RaftStatus | undefined> {
    const response = await this.#requests.ask(
      address,
      { code: RequestCode.TERN_GET_REPLICATION },
      STATUS_MS_MAX,
    )
    return response?.code === 0 ? decodeReplicationStatus(response.body).raft : undefined
  }

  /** Waits until all members vote, are in sync, and know the same leader. */
  async untilWhole(): Promise<void> {
    let views: (RaftStatus | undefined)[] = []
    const isWhole = async (): Promise<boolean> => {
      const ended = this.members.find(({ site }) => !site.broker.isAlive)
      if (ended)
        throw new Error(`${ended.name} has ended with ${JSON.stringify(ended.site.broker.process.exit)}`)
      views = await Promise.all(this.members.map((member) => this.statusAt(member)))
      const view = views.find((each) => each && each.leader === each.name)
      if (!view || views.some((each) => each?.leader !== view.leader || each.term !== view.term)) return false
      this.#leader = this.members.find(({ name }) => name === view.leader)
      this.#term = view.term
      const { length } = this.members
      return view.voterCount === length && view.members.filter(({ isInSync }) => isInSync).length === length
    }
    await until(isWhole, { what: `a whole group ${this.brokerName}`, withinMs: PATIENCE_MS }).catch(
      (error: Error) => {
        throw new Error(`${error.message}: ${JSON.stringify(views)}`, { cause: error })
      },
    )
  }

  /** Waits until one of the followers leads. */
  async untilReplaced(): Promise<void> {
    const leads = async (member: Member) => (await this.statusAt(member))?.leader === member.name
    const isReplaced = async () => (await Promise.all(this.followers.map(leads))).includes(true)
    await until(isReplaced, { what: `a successor of ${this.leader.name}`, withinMs: PATIENCE_MS })
  }

  /**
   * Waits until all commit logs are identical.
   * @returns their size in bytes
   */
  async untilIdentical(): Promise<number> {
    let bytes = 0
    let difference: string | undefined
    const areIdentical = async (): Promise<boolean> => {
      const log = await interop.logFiles(this.leader.site.dir)
      bytes = [...log.values()].reduce((sum, { length }) => sum + length, 0)
      for (const { name, site } of this.followers) {
        const text = interop.differenceOf(log, await interop.logFiles(site.dir))
        difference = `${name}: ${text}`
        if (text !== undefined) return false
      }
      return true
    }
    await until(areIdentical, { what: 'identical commit logs', withinMs: PATIENCE_MS }).catch(
      (error: Error) => {
        throw new Error(`${error.message}. ${difference}`, { cause: error })
      },
    )
    return bytes
  }
}
