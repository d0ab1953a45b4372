import assert from 'node:assert/strict'
import { READ_CATALOGUE } from '#ternmq/protocol/catalogue/calls.ts'
import { EntryLog } from '#ternmq/protocol/catalogue/entry-log.ts'
import { GROUP_REPORT, type GroupReport } from '#ternmq/protocol/catalogue/group-report.ts'
import { GROUPS } from '#ternmq/protocol/catalogue/groups.ts'
import { type CatalogueStatus, readStatus } from '#ternmq/protocol/catalogue/status.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { JsonFields } from '#ternmq/protocol/json/json-fields.ts'
import type { PeerCall } from '#ternmq/protocol/peer/peer-call.ts'
import type { Settings } from '../../../harness/broker-process.ts'
import { eventually } from '../../../harness/eventually.ts'
import { TestCli } from '../../../harness/test-cli.ts'
import type { Lab } from '../../lab.ts'
import { SmallDisk } from '../../small-disk.ts'
import type { Machine } from '../network.ts'
import { PATIENCE_MS } from '../patience.ts'
import { Requests } from '../requests.ts'
import type { Plan } from '../scenario.ts'
import { PORTS, ROOT, Supervisor } from './supervisor.ts'

/** The first one keeps the catalogue. */
export const GROUP_NAMES = ['broker-a-0', 'broker-a-1', 'broker-a-2'] as const

const RAFT_PORT = 40_911

interface Shape {
  /** Default: 3. */
  readonly groupCount?: number
  /** The first machines stay, and are the addresses of clients. Default: 2. */
  readonly lastingCount?: number
  /** Gives each of the first machines a disk of this size, whose power can fail. */
  readonly diskBytes?: number
}

/** Three machines with a member of each of several Raft groups. */
export class Machines {
  readonly all: Supervisor[] = []
  readonly groups: readonly string[]
  readonly requests: Requests
  /** The catalogue at the last `refresh`. */
  readonly catalogue = new EntryLog()
  readonly #lab: Lab
  readonly #plan: Plan
  readonly #lasting: readonly Machine[]
  readonly #cli: TestCli

  private constructor(lab: Lab, plan: Plan, lasting: readonly Machine[], groupCount: number) {
    this.groups = GROUP_NAMES.slice(0, groupCount)
    this.#lab = lab
    this.#plan = plan
    this.#lasting = lasting
    this.requests = new Requests(lab.cleanup, ROOT)
    this.#cli = new TestCli(this)
    this.#cli.credentials = ROOT
    lab.cleanup.after(() => this.#cli.interruption.abort())
  }

  static async start(
    lab: Lab,
    plan: Plan,
    { groupCount = 3, lastingCount = 2, diskBytes }: Shape = {},
  ): Promise<Machines> {
    const places = [await plan.network.add(), await plan.network.add(), await plan.network.add()]
    const machines = new Machines(lab, plan, places.slice(0, lastingCount), groupCount)
    const dLegerPeers = places.map(({ host }, index) => `n${index}-${host}:${RAFT_PORT}`).join(';')
    const args = ['--shards', String(groupCount)]
    await Promise.all(
      places.map((place, index) =>
        machines.#add(
          place,
          args,
          { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${index}` },
          diskBytes,
        ),
      ),
    )
    await machines.untilWhole()
    await eventually(() => machines.refresh())
    return machines
  }

  get namesrv(): string {
    return this.addresses('namesrvPort').join(';')
  }

  /** The clients' default timeout, raised in proportion to the election timeout. */
  get requestMs(): number {
    return Math.round((3000 * this.#plan.electionMs) / 800)
  }

  get lasting(): Supervisor[] {
    return this.all.filter(({ machine }) => this.#lasting.includes(machine))
  }

  addresses(port: keyof typeof PORTS): string[] {
    return this.#lasting.map(({ host }) => `${host}:${PORTS[port]}`)
  }

  membersOf(group: string): string[] {
    return this.catalogue.get(GROUPS, group)?.members.map(({ address }) => address) ?? []
  }

  /** Finds a machine by its name, or by the address of a member. */
  find(text: string): Supervisor {
    const found = this.all.find(({ machine, name }) => name === text || text.startsWith(`${machine.host}:`))
    return found ?? assert.fail(`there is no machine ${text}`)
  }

  /** Starts an empty machine. */
  async join(settings: Settings = {}): Promise<Supervisor> {
    return this.#add(await this.#plan.network.add(), ['--join'], settings)
  }

  /** Runs a command once. @throws AssertionError if it fails */
  async run(line: string): Promise<string> {
    const { error, exitCode, out } = await this.#cli.run(...line.split(' '))
    assert.ok(exitCode === 0, `${line}: ${error}${out}`)
    return out
  }

  async succeeds(line: string): Promise<boolean> {
    return (await this.#cli.run(...line.split(' '))).exitCode === 0
  }

  /** Runs a command whose exit code is a result. */
  async outputOf(line: string): Promise<string> {
    const { error, out } = await this.#cli.run(...line.split(' '))
    return `${error}${out}`
  }

  /** Repeats a command until it succeeds. */
  insist(line: string): Promise<string> {
    return eventually(() => this.run(line), { what: 'a command', withinMs: PATIENCE_MS, everyMs: 1000 })
  }

  async statusAt(address: string): Promise<CatalogueStatus | undefined> {
    const response = await this.requests.ask(
      address,
      { code: RequestCode.TERN_GET_CATALOGUE_STATUS },
      this.#plan.electionMs,
    )
    return response?.code === 0 ? readStatus(JsonFields.ofBody(response.body, 'status')) : undefined
  }

  /** @returns its address, as one of the lasting members knows it */
  async leaderOf(group: string): Promise<string | undefined> {
    const slot = Number(group.at(-1))
    const views = this.lasting.map(async (each) => (await this.statusAt(each.addressOf(slot)))?.leader)
    return (await Promise.race(views)) || (await Promise.all(views)).find(Boolean)
  }

  reportOf(group: string): Promise<GroupReport | undefined> {
    return this.#callLeader(group, GROUP_REPORT, undefined)
  }

  /** @returns whether `catalogue` is current */
  async refresh(): Promise<boolean> {
    const page = await this.#callLeader(GROUP_NAMES[0], READ_CATALOGUE, {
      from: this.catalogue.position,
      waitMs: 0,
    })
    if (page) this.catalogue.applyPage(page)
    return page !== undefined && this.catalogue.isConsistent
  }

  /** Waits until each group has three members, all in sync. */
  async untilWhole(): Promise<void> {
    for (const group of this.groups) {
      const check = async (): Promise<void> => {
        const seated = (await this.reportOf(group))?.members.filter(({ isSeated }) => isSeated) ?? []
        assert.ok(seated.length === 3 && seated.every(({ isInSync }) => isInSync), JSON.stringify(seated))
      }
      await eventually(check, { what: `a whole group ${group}`, withinMs: PATIENCE_MS })
    }
  }

  async #callLeader<Call, Result>(
    group: string,
    kind: PeerCall<Call, Result>,
    call: Call,
  ): Promise<Result | undefined> {
    const leader = await this.leaderOf(group)
    if (!leader) return undefined
    const response = await this.requests.ask(
      leader,
      { code: kind.code, ...kind.encode(call) },
      this.#plan.electionMs,
    )
    return response?.code === 0 ? kind.decodeResult(response.body) : undefined
  }

  async #add(
    machine: Machine,
    args: readonly string[],
    own: Settings,
    diskBytes?: number,
  ): Promise<Supervisor> {
    const settings = { namesrvAddr: this.namesrv, raftElectionTimeoutMs: this.#plan.electionMs, ...own }
    const disk = diskBytes === undefined ? undefined : SmallDisk.make(this.#lab, diskBytes)
    const added = new Supervisor(this.#lab, `m${this.all.length}`, machine, args, settings, disk)
    this.all.push(added)
    await added.start()
    return added
  }
}
