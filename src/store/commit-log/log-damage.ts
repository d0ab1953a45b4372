import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { SavedState } from '../../base/saved-state.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import type { CommitLog } from './commit-log.ts'
import { DAMAGE_FILE, type DamageState } from './damage-file.ts'
import { MissingSorted } from './missing-sorted.ts'

/** Thrown when a read hits damaged data that another replica may still repair. The reader must retry later. */
export class AwaitsRepair extends MqError {
  constructor() {
    super('busy', 'a damaged part of the log waits for its repair from another replica; see ternmq doctor')
  }
}

/** The parts of a log that are damaged or missing (docs/decisions/0036-repair-by-range.md). */
export class LogDamage {
  /** Whether other brokers replicate this log. Set before the store opens. */
  hasReplicas: () => boolean = () => false
  /** Called when a damaged range is added to `waiting`, so that its repair can start. */
  onWaiting: () => void = () => undefined
  /** Damaged ranges that another replica may still repair. Readers of their damaged records wait. */
  readonly waiting = new RangeSet()
  /** Damaged ranges that no replica can repair. Readers skip their damaged records. */
  readonly lost = new RangeSet()
  /** Log data before this offset has expired at another replica or is in local segments, so it is not lost. */
  expiredEnd = 0
  readonly sorted = new MissingSorted()
  /** Topics whose queues this slave has wrongly deleted: its master still has them. The next start rebuilds them. */
  undeleted: readonly string[] = []
  /** Whether the end of the log may be missing, for example after damage or a power loss. */
  isEndOpen = false
  /** Whether this master waits to compare its log end with one slave's, in case its store is a stale copy. */
  isEndUnchecked = false
  /** Forces recovery to assume that the end of the log may be missing. Set before the store opens. */
  startsWithOpenEnd = false
  /** Why the repair is stuck, and what the operator should do. Set by the repairer. */
  obstacle: string | undefined
  /** Number of log bytes repaired since the store was opened. */
  repairedBytes = 0
  readonly #host: Host
  readonly #log: CommitLog
  readonly #file: SavedState<DamageState>
  /** Log files whose modification time may come from a repair instead of an append. */
  readonly #rewritten = new RangeSet()
  readonly #suspects: RangeSet
  #isRepairRequired = false
  /** The saved list of missing segments and wrongly deleted topics, as a string for detecting changes. */
  #savedMissingDataKey: string
  #waitingSinceMs = 0
  #savedJson: string

  /** @param suspects damaged records that pass their own checks; saved together with this state */
  constructor(host: Host, rootDir: string, log: CommitLog, suspects: RangeSet) {
    this.#suspects = suspects
    this.#host = host
    this.#log = log
    this.#file = DAMAGE_FILE.in(host.disk, rootDir)
    this.#savedJson = JSON.stringify(this.#state)
    this.#savedMissingDataKey = missingDataKey(this.#state)
  }

  countRepaired(bytes: number): void {
    this.repairedBytes += bytes
    if (this.#host.fileRepairs) this.#host.fileRepairs.logBytes += bytes
  }

  get isEndInDoubt(): boolean {
    return this.isEndOpen || this.isEndUnchecked
  }

  get isNone(): boolean {
    return this.waiting.isEmpty && this.lost.isEmpty
  }

  get isWaiting(): boolean {
    return !this.waiting.isEmpty
  }

  /** How long `waiting` has been non-empty without a break. */
  get waitingMs(): number {
    return this.isWaiting ? this.#host.clock.monoMs() - this.#waitingSinceMs : 0
  }

  /** Whether a pending repair must finish before the store accepts messages, because queues or state depend on it. */
  get isRepairRequired(): boolean {
    return this.#isRepairRequired && this.isWaiting
  }

  /** Whether this store must not serve as a master or leader before a repair of its log or segments. */
  get blocksMasterRole(): boolean {
    return this.isRepairRequired || this.sorted.blocksMasterRole
  }

  get ranges(): readonly Range[] {
    return [...this.waiting.ranges, ...this.lost.ranges]
  }

  /** Operator text: what this replica lacks and what to do; undefined if no repair is pending. */
  get problem(): string | undefined {
    if (this.undeleted.length > 0)
      return `it lacks the queues of ${this.undeleted[0]}, which its master has not deleted. Its next start rebuilds them`
    const [first] = this.waiting.ranges
    const { obstacle, problem } = this.sorted
    if (!first && !this.isEndInDoubt) return problem && withRepairAdvice(problem, obstacle)
    const what = first
      ? `${this.waiting.size} bytes of its log are damaged or missing, from offset ${first.from} on`
      : 'the end of its log may be missing'
    return withRepairAdvice(what, this.obstacle ?? obstacle)
  }

  overlaps(from: number, end: number): boolean {
    return this.waiting.overlaps(from, end) || this.lost.overlaps(from, end)
  }

  /** @throws AwaitsRepair if the log range overlaps damage that another replica may still repair */
  throwIfAwaitingRepair(from: number, end: number): void {
    if (this.waiting.overlaps(from, end)) throw new AwaitsRepair()
  }

  add(range: Range): void {
    if (!this.hasReplicas()) this.lost.add(range)
    const { fileBytes } = this.#log.files
    for (const part of this.lost.outside(range)) {
      if (!this.isWaiting) {
        this.#waitingSinceMs = this.#host.clock.monoMs()
        this.#isRepairRequired = false
        this.#host.log.warn(part, 'a part of the log is damaged or missing; asking the other replicas for it')
      }
      this.waiting.add(part)
      this.#rewritten.add({
        from: part.from - (part.from % fileBytes),
        end: Math.ceil(part.end / fileBytes) * fileBytes,
      })
      this.onWaiting()
    }
  }

  /** Treats a valid-looking record as damaged until another replica confirms or replaces it. */
  markSuspect(record: Range): void {
    this.#suspects.add(record)
    this.add(record)
  }

  /** Keeps this store from becoming master (`blocksMasterRole`) until all pending repairs are done. */
  requireRepair(): void {
    this.#isRepairRequired = true
    this.sorted.requireRepair()
    this.tryToSave()
  }

  /** Removes a range from the damage lists, because it is intact again or no longer part of the log. */
  delete(range: Range): void {
    this.waiting.delete(range)
    this.lost.delete(range)
  }

  /** Forgets the damaged ranges that have expired or were truncated from the log. */
  trim(): void {
    const expired = { from: 0, end: this.#log.minOffset }
    this.#rewritten.delete(expired)
    this.delete(expired)
    this.delete({ from: this.#log.end, end: Number.POSITIVE_INFINITY })
  }

  /** Wall clock time of the last append to a log file. For a repaired file, the next file's time is the best bound. */
  appendedMs(start: number): number {
    const { files } = this.#log
    let at = start
    while (this.#rewritten.overlaps(at, at + 1) && files.has(at + files.fileBytes)) at += files.fileBytes
    return files.modifiedMs(at)
  }

  /**
   * Loads the saved damage state. Its ranges can be outdated, so a repair examines them first.
   * @throws MqError storeUnreadable
   */
  load(): void {
    const note = this.#file.read()
    if (!note) return
    for (const range of note.rewritten) this.#rewritten.add(range)
    for (const range of note.suspects) this.#suspects.add(range)
    this.sorted.isIncomplete ||= note.lacksSorted
    this.undeleted = note.undeleted
    this.#savedMissingDataKey = missingDataKey(note)
    if (!this.hasReplicas()) return
    this.sorted.needed = note.neededSorted
    for (const range of note.lost) this.lost.add(range)
    for (const range of note.waiting) this.add(range)
    this.expiredEnd = note.expiredEnd
    this.isEndOpen = note.isEndOpen
    this.#isRepairRequired = note.isNeeded
    this.#savedJson = JSON.stringify(note)
  }

  /** Whether the damage file on disk has the current damage state. */
  get isSaved(): boolean {
    return JSON.stringify(this.#state) === this.#savedJson
  }

  /** Saves the damage state durably if it has changed. @throws the disk's error */
  save(): void {
    const note = this.#state
    const text = JSON.stringify(note)
    const isWanted = this.hasReplicas() || !this.#rewritten.isEmpty || !this.#suspects.isEmpty
    if ((text === this.#savedJson || !isWanted) && missingDataKey(note) === this.#savedMissingDataKey) return
    this.#file.replaceSync(note)
    this.#savedMissingDataKey = missingDataKey(note)
    this.#savedJson = text
  }

  /** Like `save`, but only logs errors: a full disk must not prevent an in-place repair or a stop. */
  tryToSave(): void {
    try {
      this.save()
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not save the list of damaged parts of the log')
    }
  }

  get #state(): DamageState {
    const { expiredEnd, isEndOpen, isRepairRequired, lost, waiting } = this
    return {
      waiting: waiting.ranges,
      lost: lost.ranges,
      rewritten: this.#rewritten.ranges,
      suspects: this.#suspects.ranges,
      expiredEnd,
      isNeeded: isRepairRequired,
      isEndOpen,
      lacksSorted: this.sorted.isIncomplete,
      neededSorted: this.sorted.needed,
      undeleted: this.undeleted,
    }
  }
}

/** The part of the damage state that must be saved even without replicas, as a string for comparison. */
function missingDataKey({ lacksSorted, undeleted }: DamageState): string {
  return `${lacksSorted} ${undeleted.join()}`
}

function withRepairAdvice(what: string, obstacle: string | undefined): string {
  return obstacle === undefined
    ? `${what}. Wait until it has them from another replica`
    : `${what}, and ${obstacle}`
}
