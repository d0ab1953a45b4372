import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { Edit } from '../../broker/tables/catalogue/section.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import type { MachineState, Member } from './machine-state.ts'
import type { MemberFolders } from './member-folders.ts'
import { entryOf, reconciled, type Site } from './reconcile.ts'

const RETRY_MS = 1000

/** Runs brokers: as processes, or in a simulation. */
export interface MemberRunner {
  /** Starts the members that do not run, and passes changed peers and rates to the others. It does not wait for them. */
  run(state: MachineState): void | Promise<void>
  /** Resolves when the member has closed its store, or does not run. */
  remove(member: Member): Promise<void>
  /** Why a member cannot start; otherwise empty. */
  failureOf(member: Member): string
}

/** A copy of the kinds `CLUSTER`, `GROUPS` and `MACHINES`, and the way to the keeper. */
export interface MachineCatalogue {
  /** Undefined unless it is whole. */
  readonly log: EntryLog | undefined
  change(edit: Edit<void>): Promise<void>
}

interface Parts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly site: Site
  readonly runner: MemberRunner
  readonly folders: Pick<MemberFolders, 'isEmpty' | 'save' | 'setAside'>
  readonly catalogue: MachineCatalogue
}

/** Keeps a machine and its entry in the catalogue equal. Each decision is saved before it takes effect. */
export class MachineAgent {
  state: MachineState
  /** Why the machine does not follow its entry; otherwise empty. */
  problem = ''
  readonly #parts: Parts
  /** Those of `state.leaving` that have been handled since the start. */
  readonly #left = new WeakSet<Member>()
  readonly #startRevision: number | undefined
  #hasRecorded = false
  #working: Promise<void> = Promise.resolve()
  #isDue = false
  #isStopped = false
  #timer: Timer | undefined

  constructor(parts: Parts, state: MachineState) {
    this.#parts = parts
    this.state = state
    this.#startRevision = state.seen.revision || undefined
  }

  /** Called when the copy has changed, or a member has failed or started. */
  readonly changed = (): void => {
    if (this.#isDue) return
    this.#isDue = true
    this.#working = this.#working.then(() => this.#step()).catch((error) => this.#failed(messageOf(error)))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #step(): Promise<void> {
    const {
      catalogue: { log },
      folders,
      runner,
      site,
    } = this.#parts
    this.#isDue = false
    this.#timer?.cancel()
    if (this.#isStopped) return
    if (!log) return this.#retry()
    this.#save(reconciled(this.state, site, log, folders.isEmpty))
    const edit = this.#correction(log)
    // a new member can have the ports of one that leaves
    await Promise.all(this.state.leaving.map((member) => this.#remove(member)))
    if (this.#isStopped) return
    await runner.run(this.state)
    if (edit) await this.#record(edit)
    this.problem = ''
  }

  #save(state: MachineState): void {
    if (!isDeepStrictEqual(state, this.state)) this.#parts.folders.save(state)
    this.state = state
  }

  async #remove(member: Member): Promise<void> {
    const { folders, host, runner } = this.#parts
    if (this.#left.has(member)) return
    await runner.remove(member)
    this.#left.add(member)
    try {
      await folders.setAside(member)
      this.#save({ ...this.state, leaving: this.state.leaving.filter((each) => each !== member) })
    } catch (error) {
      const fields = { folder: member.folder, error: messageOf(error) }
      host.log.warn(
        fields,
        'could not move the store of a removed member aside. No other member will use its folder',
      )
    }
  }

  /** @returns undefined if the entry is right. A machine that was removed records itself again only at its next start */
  #correction(log: EntryLog): Edit<void> | undefined {
    const { runner, site } = this.#parts
    const key = this.state.name
    const [entry, revision] = [log.get(MACHINES, key), log.entry(MACHINES.name, key)?.revision ?? 0]
    this.#hasRecorded ||= entry !== undefined
    const isRemoved =
      !entry && revision > 0 && (this.#hasRecorded || revision > (this.#startRevision ?? revision))
    const next = entryOf(this.state, site, entry, (member) => runner.failureOf(member))
    if (isRemoved || isDeepStrictEqual(next, entry)) return undefined
    return (draft) => {
      if (draft.revisionOf(MACHINES, key) === revision) draft.set(MACHINES, key, next)
    }
  }

  /** Members keep running while the keeper is down, so a failure is no problem of this machine. */
  async #record(edit: Edit<void>): Promise<void> {
    const { catalogue, host } = this.#parts
    try {
      await catalogue.change(edit)
    } catch (error) {
      host.log.debug({ error: messageOf(error) }, 'could not record this machine in the catalogue')
    }
    this.#retry()
  }

  #failed(problem: string): void {
    if (problem !== this.problem)
      this.#parts.host.log.error({}, `this machine cannot follow the catalogue: ${problem}`)
    this.problem = problem
    this.#retry()
  }

  #retry(): void {
    if (!this.#isStopped) this.#timer = this.#parts.host.clock.after(RETRY_MS, this.changed)
  }
}
