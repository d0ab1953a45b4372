import { MqError } from '../../base/errors.ts'
import { RELEASE } from '../../base/release.ts'
import { Scope } from '../../base/scope.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { Edit } from '../../broker/tables/catalogue/section.ts'
import { SharedDraft } from '../../broker/tables/catalogue/shared-draft.ts'
import type { HeadCall, ReadCall } from '../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { type Entry, NOWHERE, type Page } from '../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { Feed, POLL_MS } from './feed.ts'
import type { GroupCalls } from './group-calls.ts'
import { Link } from './link.ts'
import { RemoteKeeper } from './remote-keeper.ts'
import { REQUEST_TIMEOUT_MS, type SurveyParts, statusesIn } from './survey.ts'

const ATTEMPTS_MAX = 5

interface Parts extends Omit<SurveyParts, 'scope'> {
  /** The names of the kinds to follow. */
  readonly kinds: readonly string[]
  /** Unique in the cluster. Default: the keeper does not list this watcher. */
  readonly name?: string | undefined
  /** An open remoting port of this process. With it, changes wait for this watcher unless the port refuses connections. */
  readonly address?: string | undefined
  /** Gets the entries since the last call, once the copy is current. After an error, it gets them again. */
  apply(entries: Entry[], log: EntryLog): Promise<void> | void
}

/** Keeps a copy of some kinds in memory, for a process that leads no group. */
export class Watcher {
  readonly log = new EntryLog()
  readonly groups: GroupCalls
  /** Resolves when it has applied the keeper's revision. Without the keeper, that of a serving broker is enough. */
  readonly caughtUp: Promise<void>
  isCaughtUp = false
  readonly #parts: Parts
  readonly #scope: Scope
  readonly #remote: RemoteKeeper
  readonly #link: Link
  #feed: Feed | undefined
  #onCaughtUp = (): void => undefined
  #floor: number | undefined
  #applied = 0
  #pending: Entry[] = []
  #startsOver = false

  constructor(parts: Parts) {
    const scope = new Scope(parts.host.clock)
    this.#parts = parts
    this.#scope = scope
    this.#remote = new RemoteKeeper({ ...parts, scope }, () => (this.#startsOver ? new EntryLog() : this.log))
    this.#link = new Link({ ...parts, scope, keeper: () => this.#remote, caller: () => this.#caller })
    this.groups = this.#remote.groups
    this.caughtUp = new Promise((resolve) => {
      this.#onCaughtUp = resolve
    })
  }

  get problem(): string | undefined {
    return this.#feed?.problem
  }

  /** Searches until the cluster has a catalogue, and follows it. */
  start(): void {
    this.#feed ??= new Feed({
      host: this.#parts.host,
      scope: this.#scope,
      remote: this.#remote,
      next: async () => this.#call,
      take: (page) => this.#take(page),
      search: () => this.#search(),
      refused: () => {
        this.#startsOver = true
      },
    })
  }

  stop(): void {
    this.#scope.close()
  }

  /**
   * Edits entries of the followed kinds. It does not wait until they are applied.
   * @throws as `Catalogue.change`
   */
  async change<Result>(edit: Edit<Result>): Promise<Result> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const head = await this.#link.head()
      const isCurrent = (): boolean => this.log.isWhole && this.log.position.revision >= head
      await waitUntil(this.#parts.host.clock, () => isCurrent() || this.#scope.isClosed, REQUEST_TIMEOUT_MS)
      if (!isCurrent()) break
      const draft = new SharedDraft(this.log)
      const [result, { commit }] = [edit(draft), draft]
      if (commit.writes.length === 0 || !(await this.#link.commit(commit)).isConflict) return result
    }
    throw new MqError('busy', 'this process is behind the catalogue. Nothing was changed')
  }

  get #caller(): HeadCall {
    return { from: this.log.position, group: '' }
  }

  get #call(): ReadCall {
    const { address = '', kinds, name } = this.#parts
    const applied = this.#startsOver ? 0 : this.#applied
    return {
      from: this.#startsOver ? NOWHERE : this.log.position,
      kinds: [CLUSTER.name, GROUPS.name, ...kinds],
      level: RELEASE.level,
      waitMs: POLL_MS,
      report: name
        ? { name, isGroup: false, address, applied, isCleared: this.isCaughtUp, problem: '' }
        : undefined,
    }
  }

  /** @param floor default: the keeper's revision */
  async #take(page: Page, floor?: number): Promise<void> {
    const { apply, kinds } = this.#parts
    if (page.after === 0) [this.#pending, this.#startsOver, this.#applied] = [[], false, 0]
    if (this.log.continuesWith(page))
      for (const entry of page.entries) if (kinds.includes(entry.kind)) this.#pending.push(entry)
    this.log.take(page)
    if (!this.log.isWhole) return
    const { revision } = this.log.position
    if (!this.isCaughtUp) {
      this.#floor ??= floor ?? (await this.#remote.head(this.#caller)).revision
      if (revision < this.#floor || this.#scope.isClosed) return
    }
    if (this.#applied === 0 || this.#pending.length > 0) await apply(this.#pending, this.log)
    this.#pending = []
    this.isCaughtUp = true
    this.#applied = revision
    this.#onCaughtUp()
  }

  async #search(): Promise<void> {
    const isFirst = this.#remote.name === ''
    // two catalogues were merged, or the keeper has founded a new one
    const members = isFirst ? [] : statusesIn(await this.groups.statusesOf(this.#remote.name))
    this.#startsOver ||= members.some((status) => status.isCleared && this.groups.isStranger(status))
    const source = (await this.#remote.search()).find(({ isCleared, isLeader }) => isCleared && isLeader)
    // a keeper that was just found gets the first attempt
    if (isFirst || !source) return
    while (!this.isCaughtUp && !this.#scope.isClosed) {
      const from = this.log.isWhole ? NOWHERE : this.log.position
      const page = await this.#remote.read({ ...this.#call, from, waitMs: 0 }, source.group)
      await this.#take(page, source.applied)
      if (this.log.isWhole) return
    }
  }
}
