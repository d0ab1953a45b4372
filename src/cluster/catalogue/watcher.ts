import { MqError } from '../../base/errors.ts'
import { RELEASE } from '../../base/release.ts'
import { Scope } from '../../base/scope.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { CatalogueEdit } from '../../broker/tables/catalogue/section.ts'
import { SharedDraft } from '../../broker/tables/catalogue/shared-draft.ts'
import type { HeadCall, ReadCall } from '../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { type CataloguePage, EMPTY_POSITION, type Entry } from '../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { CatalogueFeed, POLL_MS } from './feed.ts'
import type { GroupCalls } from './group-calls.ts'
import { RetryingKeeperLink } from './link.ts'
import { RemoteKeeper } from './remote-keeper.ts'
import { REQUEST_TIMEOUT_MS, type SurveyParts, statusesIn } from './survey.ts'

const CHANGE_ATTEMPTS_MAX = 5

interface CatalogueWatcherParts extends Omit<SurveyParts, 'scope'> {
  /** The kinds of catalogue entries to follow, by name. */
  readonly kinds: readonly string[]
  /** The watcher's name, unique in the cluster. Default: none, and the catalogue keeper does not list it. */
  readonly name?: string | undefined
  /**
   * An open remoting port of this process. If set, changes wait for this watcher unless the port refuses connections.
   */
  readonly address?: string | undefined
  /** Receives the new entries once the copy is current. After an error, it receives them again. */
  apply(entries: Entry[], log: EntryLog): Promise<void> | void
}

/** Keeps an in-memory copy of some kinds of catalogue entries, for a process that leads no broker group. */
export class CatalogueWatcher {
  readonly log = new EntryLog()
  readonly groups: GroupCalls
  /** Resolves when the keeper's revision is applied or, if the keeper is unavailable, a serving broker's revision. */
  readonly caughtUp: Promise<void>
  isCaughtUp = false
  readonly #parts: CatalogueWatcherParts
  readonly #scope: Scope
  readonly #remote: RemoteKeeper
  readonly #link: RetryingKeeperLink
  #feed: CatalogueFeed | undefined
  #onCaughtUp = (): void => undefined
  #requiredRevision: number | undefined
  #appliedRevision = 0
  #pendingEntries: Entry[] = []
  #startsOver = false

  constructor(parts: CatalogueWatcherParts) {
    const scope = new Scope(parts.host.clock)
    this.#parts = parts
    this.#scope = scope
    this.#remote = new RemoteKeeper({ ...parts, scope }, () => (this.#startsOver ? new EntryLog() : this.log))
    this.#link = new RetryingKeeperLink({
      ...parts,
      scope,
      keeper: () => this.#remote,
      caller: () => this.#headRequest,
    })
    this.groups = this.#remote.groups
    this.caughtUp = new Promise((resolve) => {
      this.#onCaughtUp = resolve
    })
  }

  get problem(): string | undefined {
    return this.#feed?.problem
  }

  /** Searches until the cluster has a catalogue, and then follows its changes. */
  start(): void {
    this.#feed ??= new CatalogueFeed({
      host: this.#parts.host,
      scope: this.#scope,
      remote: this.#remote,
      next: async () => this.#readRequest,
      take: (page) => this.#applyPage(page),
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
   * Edits catalogue entries of the followed kinds, without waiting until they are applied.
   * @throws as `Catalogue.change`
   */
  async change<Result>(edit: CatalogueEdit<Result>): Promise<Result> {
    for (let attempt = 0; attempt < CHANGE_ATTEMPTS_MAX; attempt++) {
      const head = await this.#link.head()
      const isCurrent = (): boolean => this.log.isConsistent && this.log.position.revision >= head
      await waitUntil(this.#parts.host.clock, () => isCurrent() || this.#scope.isClosed, REQUEST_TIMEOUT_MS)
      if (!isCurrent()) break
      const draft = new SharedDraft(this.log)
      const [result, { commit }] = [edit(draft), draft]
      if (commit.writes.length === 0 || !(await this.#link.commit(commit)).isConflict) return result
    }
    throw new MqError('busy', 'this process is behind the catalogue. Nothing was changed')
  }

  get #headRequest(): HeadCall {
    return { from: this.log.position, group: '' }
  }

  get #readRequest(): ReadCall {
    const { address = '', kinds, name } = this.#parts
    const applied = this.#startsOver ? 0 : this.#appliedRevision
    return {
      from: this.#startsOver ? EMPTY_POSITION : this.log.position,
      kinds: [CLUSTER.name, GROUPS.name, ...kinds],
      level: RELEASE.level,
      waitMs: POLL_MS,
      report: name
        ? { name, isGroup: false, address, applied, isCleared: this.isCaughtUp, problem: '' }
        : undefined,
    }
  }

  /** Applies a page of catalogue entries. @param floor the revision that counts as caught up. Default: the keeper's */
  async #applyPage(page: CataloguePage, floor?: number): Promise<void> {
    const { apply, kinds } = this.#parts
    if (page.after === 0) [this.#pendingEntries, this.#startsOver, this.#appliedRevision] = [[], false, 0]
    if (this.log.canApply(page))
      for (const entry of page.entries) if (kinds.includes(entry.kind)) this.#pendingEntries.push(entry)
    this.log.applyPage(page)
    if (!this.log.isConsistent) return
    const { revision } = this.log.position
    if (!this.isCaughtUp) {
      this.#requiredRevision ??= floor ?? (await this.#remote.head(this.#headRequest)).revision
      if (revision < this.#requiredRevision || this.#scope.isClosed) return
    }
    if (this.#appliedRevision === 0 || this.#pendingEntries.length > 0)
      await apply(this.#pendingEntries, this.log)
    this.#pendingEntries = []
    this.isCaughtUp = true
    this.#appliedRevision = revision
    this.#onCaughtUp()
  }

  async #search(): Promise<void> {
    const isFirst = this.#remote.name === ''
    // Start over if the cluster id changed: two catalogues were merged, or the keeper founded a new one.
    const members = isFirst ? [] : statusesIn(await this.groups.statusesOf(this.#remote.name))
    this.#startsOver ||= members.some((status) => status.isCleared && this.groups.hasOtherCatalogue(status))
    const source = (await this.#remote.search()).find(({ isCleared, isLeader }) => isCleared && isLeader)
    // Try a newly found keeper first, before copying from another group.
    if (isFirst || !source) return
    while (!this.isCaughtUp && !this.#scope.isClosed) {
      const from = this.log.isConsistent ? EMPTY_POSITION : this.log.position
      const page = await this.#remote.read({ ...this.#readRequest, from, waitMs: 0 }, source.group)
      await this.#applyPage(page, source.applied)
      if (this.log.isConsistent) return
    }
  }
}
