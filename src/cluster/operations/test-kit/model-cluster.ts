import { randomFraction } from '../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import type { CatalogueEdit } from '../../../broker/tables/catalogue/section.ts'
import { SharedDraft } from '../../../broker/tables/catalogue/shared-draft.ts'
import { testHost } from '../../../broker/test-kit/broker-fixture.ts'
import type { EntryKind } from '../../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { MACHINES, type Machine, peerAddressOf, withMember } from '../../../protocol/catalogue/machines.ts'
import {
  isCancelledGroup,
  OPERATIONS,
  type PlannedOperation,
} from '../../../protocol/catalogue/operations.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { editMachine } from '../assignments.ts'
import { type ClusterView, placedGroupsOf, targetsOf } from '../cluster-view.ts'
import { OperationDriver } from '../driver.ts'
import { machineOperations } from '../machine-operations.ts'
import { GroupMover } from '../moves/group-mover.ts'
import { MemberPlanner } from '../planner/member-planner.ts'
import { ModelGroup } from './model-group.ts'

const traits = { isFirst: false }

/** The real driver and movers, with models of groups and supervisors that follow the catalogue late. */
export class ModelCluster {
  readonly log: EntryLog = new EntryLog()
  readonly groups: Map<string, ModelGroup> = new Map()
  readonly dead: Set<string> = new Set()
  /** Machines and groups that get no news of the catalogue. */
  readonly cutOff: Set<string> = new Set()
  driver: OperationDriver
  /** How often the driver is replaced. The former ones finish their steps, with reports that arrive late. */
  restartChance = 0
  readonly #random: SeededRandom
  readonly #host = testHost()
  readonly #followers = new Map<string, { readonly mover: GroupMover; copy: EntryLog }>()
  /** What each supervisor has last read. */
  readonly #machines = new Map<string, Machine | undefined>()
  #late: (() => void)[] = []
  #isPlanning = false

  /** The machines are in three zones, and the groups have three members. */
  constructor(seed: number, { groups, machines }: { readonly groups: number; readonly machines: number }) {
    this.#random = new SeededRandom(seed)
    this.driver = this.#newDriver()
    for (let index = 0; index < machines; index++) this.addMachine()
    const live = { groups: new Set<string>(), machines: new Set(this.#machines.keys()) }
    const planner = new MemberPlanner(targetsOf(this.#view(), live, true), placedGroupsOf(this.#view()))
    for (let index = 0; index < groups; index++)
      for (const [number, { name }] of planner.place(3).entries()) {
        const member = { group: `g${index}`, name: `n${number}`, peers: '', copyBytesPerSecond: 0, traits }
        this.change((draft) => editMachine(draft, name, (machine) => withMember(machine, member)))
      }
    for (const name of this.#machines.keys()) this.#supervise(name)
    for (const [name, group] of this.groups) this.#record(name, group)
  }

  addMachine(): void {
    const { size } = this.#machines
    const [name, zone] = [`m${size}`, `z${size % 3}`]
    this.#machines.set(name, undefined)
    this.change((draft) =>
      draft.set(MACHINES, name, {
        zone,
        host: name,
        peerPort: 10_912,
        state: 'active',
        lastSerial: 0,
        members: [],
      }),
    )
  }

  kill(machine: string): void {
    this.dead.add(machine)
    this.#stopAll(machine)
    this.#machines.set(machine, undefined)
  }

  change<Result>(edit: CatalogueEdit<Result>): Result {
    const draft = new SharedDraft(this.log)
    const result = edit(draft)
    for (const write of draft.commit.writes) {
      const revision = this.log.position.revision + 1
      this.log.add({ ...write, revision })
      this.log.position = { ...this.log.position, revision, head: revision }
    }
    return result
  }

  start(type: string, options: object = {}, isDryRun = false): Promise<PlannedOperation> {
    const fields = JsonFields.ofBody(Buffer.from(JSON.stringify({ parallel: 4, ...options })), 'options')
    this.#isPlanning = true
    return this.driver.start(type, fields, isDryRun).finally(() => {
      this.#isPlanning = false
    })
  }

  async round(): Promise<void> {
    const random = this.#random
    if (randomFraction(random) < this.restartChance) this.driver = this.#newDriver()
    void this.driver.tick()
    this.#late = this.#late.filter((deliver) => randomFraction(random) < 0.7 || deliver())
    await this.#host.clock.settle()
    for (const name of this.#machines.keys())
      if (!this.dead.has(name) && randomFraction(random) < 0.4) this.#supervise(name)
    const copy = new EntryLog()
    for (const entry of this.log.entriesOf(OPERATIONS.name)) {
      copy.add(entry)
      copy.get(OPERATIONS, entry.key)
      copy.position = { ...copy.position, revision: Math.max(copy.position.revision, entry.revision) }
    }
    for (const [name, group] of this.groups) this.#lead(name, group, copy)
  }

  #lead(name: string, group: ModelGroup, copy: EntryLog): void {
    const follower = this.#followers.get(name)
    group.advance(this.#random)
    if (!follower || !group.isLed) return
    if (!this.cutOff.has(name) && randomFraction(this.#random) < 0.4) follower.copy = copy
    if (randomFraction(this.#random) < 0.4) this.#record(name, group)
    follower.mover.tick()
  }

  #supervise(machine: string): void {
    const entry = this.log.get(MACHINES, machine)
    if (!entry || this.cutOff.has(machine) || entry === this.#machines.get(machine)) return
    this.#stopAll(machine)
    this.#machines.set(machine, entry)
    for (const { group, name, slot } of entry.members) {
      const { members } = this.groups.get(group) ?? this.#newGroup(group)
      const known = members.find((each) => each.name === name && each.machine === machine)
      const stage = members.length < 3 ? 'complete' : 'joining'
      if (known) known.isUp = true
      else members.push({ name, machine, peerAddress: peerAddressOf(entry, slot), stage, isUp: true })
    }
  }

  #stopAll(machine: string): void {
    for (const { group } of this.#machines.get(machine)?.members ?? [])
      for (const member of this.groups.get(group)?.members ?? []) member.isUp &&= member.machine !== machine
  }

  #record(group: string, { seated }: ModelGroup): void {
    const recorded = this.log.get(GROUPS, group)?.members
    if (!recorded && isCancelledGroup(this.log.all(OPERATIONS), group)) return
    if (recorded?.map(({ name }) => name).join() === seated.map(({ name }) => name).join()) return
    const members = seated.map(({ machine, name }) => ({
      name,
      machine,
      address: '',
      zone: this.log.get(MACHINES, machine)?.zone ?? '',
    }))
    this.change((draft) =>
      draft.set(GROUPS, group, { state: 'active', isRaft: true, takesTopics: true, members }),
    )
  }

  #newGroup(name: string): ModelGroup {
    const group = new ModelGroup()
    const copy = (): EntryLog => this.#followers.get(name)?.copy ?? new EntryLog()
    const catalogue = {
      group: name,
      all: <Value>(kind: EntryKind<Value>) => copy().all(kind),
      get position() {
        return copy().position
      },
    }
    const mover = new GroupMover({ catalogue, changes: group, state: () => group.state() })
    this.#followers.set(name, { mover, copy: copy() })
    this.groups.set(name, group)
    return group
  }

  async pass(ms: number): Promise<void> {
    await this.#host.clock.advance(ms)
  }

  #newDriver(): OperationDriver {
    const view = this.#view()
    const catalogue = {
      ...view.catalogue,
      change: <Result>(edit: CatalogueEdit<Result>) => this.change(edit),
    }
    return new OperationDriver({ host: this.#host, catalogue, types: machineOperations(view) })
  }

  #view(): ClusterView {
    const { log } = this
    return {
      catalogue: { group: 'g0', all: (kind) => log.all(kind), get: (kind, key) => log.get(kind, key) },
      traits,
      safeguards: () => ({}),
      wasGroup: (name) => log.entry(GROUPS.name, name) !== undefined,
      live: async () => ({
        groups: new Set([...this.groups].flatMap(([name, { isLed }]) => (isLed ? name : []))),
        machines: new Set([...this.#machines.keys()].filter((name) => !this.dead.has(name))),
      }),
      reportOf: async (group) => {
        const report = this.#followers.get(group)?.mover.report()
        if (!report) throw new Error('no leader')
        if (!this.#isPlanning && randomFraction(this.#random) < this.restartChance / 4)
          await new Promise<void>((resolve) => this.#late.push(resolve))
        return { ...report, traits, bytesLeft: 1024 }
      },
    }
  }
}
