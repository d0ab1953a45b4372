import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { CatalogueEdit } from '../../broker/tables/catalogue/section.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import type { MachineMember, MachineState } from './machine-state.ts'
import type { MemberFolders } from './member-folders.ts'
import { type MachineInfo, machineEntryOf, reconcileWithCatalogue } from './reconcile.ts'

const RETRY_MS = 1000

/** Runs a machine's brokers, as processes or in a simulation. */
export interface MemberRunner {
  /** Starts missing brokers without waiting, and sends changed Raft peers and copy rate limits to the running ones. */
  run(state: MachineState): void | Promise<void>
  /** Stops a broker. Resolves when it has closed its store, or if it is not running. */
  remove(member: MachineMember): Promise<void>
  /** Returns why a broker cannot start; otherwise empty. */
  failureOf(member: MachineMember): string
}

/** A machine's copy of the catalogue's cluster, group and machine entries, and a way to change them. */
export interface MachineCatalogue {
  /** The local copy of the catalogue. Undefined until it is complete. */
  readonly log: EntryLog | undefined
  change(edit: CatalogueEdit<void>): Promise<void>
}

interface MachineAgentParts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly site: MachineInfo
  readonly runner: MemberRunner
  readonly folders: Pick<MemberFolders, 'isEmpty' | 'save' | 'setAside'>
  readonly catalogue: MachineCatalogue
}

/** Keeps a machine's brokers and its catalogue entry in sync. Each decision is saved before it takes effect. */
export class MachineAgent {
  state: MachineState
  /** Why the machine cannot apply its catalogue entry; otherwise empty. */
  problem = ''
  readonly #parts: MachineAgentParts
  /** The brokers removed from this machine that this process has already stopped. */
  readonly #stoppedMembers = new WeakSet<MachineMember>()
  readonly #startRevision: number | undefined
  #hasSeenEntry = false
  #syncChain: Promise<void> = Promise.resolve()
  #isSyncScheduled = false
  #isStopped = false
  #timer: Timer | undefined

  constructor(parts: MachineAgentParts, state: MachineState) {
    this.#parts = parts
    this.state = state
    this.#startRevision = state.seen.revision || undefined
  }

  /** Schedules a sync. Called when the catalogue has changed, or a broker has failed or started. */
  readonly scheduleSync = (): void => {
    if (this.#isSyncScheduled) return
    this.#isSyncScheduled = true
    this.#syncChain = this.#syncChain
      .then(() => this.#sync())
      .catch((error) => this.#onSyncFailed(messageOf(error)))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #sync(): Promise<void> {
    const {
      catalogue: { log },
      folders,
      runner,
      site,
    } = this.#parts
    this.#isSyncScheduled = false
    this.#timer?.cancel()
    if (this.#isStopped) return
    if (!log) return this.#retry()
    this.#save(reconcileWithCatalogue(this.state, site, log, folders.isEmpty))
    const edit = this.#entryUpdate(log)
    // Leaving brokers are stopped first, because a new broker can reuse their ports.
    await Promise.all(this.state.leaving.map((member) => this.#remove(member)))
    if (this.#isStopped) return
    await runner.run(this.state)
    if (edit) await this.#writeEntry(edit)
    this.problem = ''
  }

  #save(state: MachineState): void {
    if (!isDeepStrictEqual(state, this.state)) this.#parts.folders.save(state)
    this.state = state
  }

  async #remove(member: MachineMember): Promise<void> {
    const { folders, host, runner } = this.#parts
    if (this.#stoppedMembers.has(member)) return
    await runner.remove(member)
    this.#stoppedMembers.add(member)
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

  /** Returns the edit that updates this machine's catalogue entry, if any. Only a restart recreates a removed entry. */
  #entryUpdate(log: EntryLog): CatalogueEdit<void> | undefined {
    const { runner, site } = this.#parts
    const key = this.state.name
    const [entry, revision] = [log.get(MACHINES, key), log.entry(MACHINES.name, key)?.revision ?? 0]
    this.#hasSeenEntry ||= entry !== undefined
    const isRemoved =
      !entry && revision > 0 && (this.#hasSeenEntry || revision > (this.#startRevision ?? revision))
    const next = machineEntryOf(this.state, site, entry, (member) => runner.failureOf(member))
    if (isRemoved || isDeepStrictEqual(next, entry)) return undefined
    return (draft) => {
      if (draft.revisionOf(MACHINES, key) === revision) draft.set(MACHINES, key, next)
    }
  }

  /** Writes the edit to the catalogue. A failure is only logged, as brokers keep running while the keeper is down. */
  async #writeEntry(edit: CatalogueEdit<void>): Promise<void> {
    const { catalogue, host } = this.#parts
    try {
      await catalogue.change(edit)
    } catch (error) {
      host.log.debug({ error: messageOf(error) }, 'could not record this machine in the catalogue')
    }
    this.#retry()
  }

  #onSyncFailed(problem: string): void {
    if (problem !== this.problem)
      this.#parts.host.log.error({}, `this machine cannot follow the catalogue: ${problem}`)
    this.problem = problem
    this.#retry()
  }

  #retry(): void {
    if (!this.#isStopped) this.#timer = this.#parts.host.clock.after(RETRY_MS, this.scheduleSync)
  }
}
