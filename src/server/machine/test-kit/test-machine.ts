import assert from 'node:assert/strict'
import type { CatalogueEdit } from '../../../broker/tables/catalogue/section.ts'
import { SharedDraft } from '../../../broker/tables/catalogue/shared-draft.ts'
import { testHost } from '../../../broker/test-kit/broker-fixture.ts'
import { CLUSTER } from '../../../protocol/catalogue/cluster.ts'
import { entryOf } from '../../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../../protocol/catalogue/entry-log.ts'
import { MACHINES, type Machine, withMember } from '../../../protocol/catalogue/machines.ts'
import { readConfig } from '../../config/config.ts'
import type { Config } from '../../config/settings.ts'
import { MachineAgent, type MemberRunner } from '../machine-agent.ts'
import { type MachineMember, type MachineState, memberKeyOf, readMachineState } from '../machine-state.ts'
import { MemberFolders } from '../member-folders.ts'
import { type StartOptions, stateAtStart } from '../state-at-start.ts'

export const log = { debug() {}, info() {}, warn() {}, error() {} }

export function configOf(flags: Readonly<Record<string, string>>): Config {
  const given = { flags, environment: {}, runTime: {}, file: {} }
  return readConfig({ ...given, paths: { file: '', 'run time': '' } }, log).config
}

/** The machine `m` with a catalogue in memory. A member that runs only creates its folder. */
export class TestMachine implements MemberRunner {
  readonly host = { ...testHost(), log }
  readonly running = new Map<string, MachineMember>()
  readonly site = { zone: '', host: 'a', peerPort: 40_911 }
  log: EntryLog
  agent: MachineAgent | undefined
  failure = ''
  /** Resolves when a member has stopped. */
  stopping: Promise<void> = Promise.resolve()

  constructor(catalogue = new EntryLog()) {
    this.log = catalogue
    void this.change((draft) => draft.set(CLUSTER, '', { id: 'c', keeper: 'broker-a-0', level: 7 }))
  }

  get entry(): Machine {
    return this.log.get(MACHINES, 'm') ?? assert.fail('the machine is not recorded')
  }

  /** Group, name, slot and folder of each running member. */
  get summary(): string[] {
    return [...this.running.values()].map(
      ({ folder, group, name, slot }) => `${group}/${name} ${slot} ${folder}`,
    )
  }

  /** Starts the members without the catalogue, as after a kill. `settle` lets the machine follow it. */
  start(options: StartOptions, flags: Readonly<Record<string, string>> = {}): this {
    const { host, site } = this
    const config = configOf({ storePathRootDir: '/data', machineName: 'm', namesrvAddr: 'a:9876', ...flags })
    const folders = new MemberFolders(host, config)
    const state = stateAtStart(
      { host, config, options, isEmpty: folders.isEmpty },
      readMachineState(host.disk, '/data'),
    )
    this.agent?.stop()
    this.running.clear()
    this.run(state)
    this.agent = new MachineAgent({ host, site, folders, runner: this, catalogue: this }, state)
    return this
  }

  settle(): Promise<void> {
    this.agent?.scheduleSync()
    return this.host.clock.advance(3000)
  }

  add(group: string, name = '', peers = ''): this {
    const member = { group, name, peers, copyBytesPerSecond: 0, traits: { isFirst: false } }
    return this.write(withMember(this.entry, member))
  }

  drop(group: string): this {
    return this.write({ ...this.entry, members: this.entry.members.filter((each) => each.group !== group) })
  }

  write(machine: Machine): this {
    void this.change((draft) => draft.set(MACHINES, 'm', machine))
    return this
  }

  async change(edit: CatalogueEdit<void>): Promise<void> {
    const draft = new SharedDraft(this.log)
    edit(draft)
    const { position, writes } = draft.commit
    const [after, revision] = [position.revision, position.revision + writes.length]
    const entries = writes.map((write, index) => entryOf(write, after + index + 1))
    this.log.applyPage({
      after,
      entries,
      position: { ...position, clusterId: 'c', revision, head: revision },
    })
  }

  run({ members }: MachineState): void {
    for (const member of members) {
      const others = [...this.running.values()].filter((each) => memberKeyOf(each) !== memberKeyOf(member))
      assert.ok(others.every(({ folder, slot }) => slot !== member.slot && folder !== member.folder))
      this.host.disk.mkdirSync(`/data/${member.folder}/config`)
      this.running.set(memberKeyOf(member), member)
    }
  }

  async remove(member: MachineMember): Promise<void> {
    await this.stopping
    this.running.delete(memberKeyOf(member))
  }

  failureOf(): string {
    return this.failure
  }
}
