import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogRewriter } from '../commit-log/log-rewriter.ts'
import type { SyncFailureMark } from '../commit-log/sync-failure-mark.ts'
import type { AppendPipeline } from './append-pipeline.ts'
import type { AppendPriority, LocalSpaceReserves, SpaceReserves } from './append-priority.ts'
import { spaceRuleOf } from './append-priority.ts'

/**
 * Decides whether the store accepts messages. It does not when it is closed, while a disk is full,
 * or while the log may lack data because a datasync has failed.
 */
export class AppendAdmission {
  /** Which emergency disk space a majority of the Raft group still has. Set only on the leader. */
  groupSpace: SpaceReserves | undefined
  readonly #logger: Logger
  readonly #log: CommitLog
  readonly #pipeline: AppendPipeline
  readonly #rewriter: LogRewriter
  readonly #syncFailureMark: SyncFailureMark
  readonly #fullDiskReason: () => string | undefined
  readonly #fencedReason: () => string | undefined
  readonly #onRefusal: () => void
  readonly #space: LocalSpaceReserves
  #isClosed = false
  #isRewriting = false
  #refusalReason: string | undefined

  /** @param parts `fullDisk` returns which disk is full; `fenced` returns which store has replaced this one */
  constructor(parts: {
    logger: Logger
    log: CommitLog
    pipeline: AppendPipeline
    rewriter: LogRewriter
    mark: SyncFailureMark
    fullDisk: () => string | undefined
    fenced: () => string | undefined
    onRefusal: () => void
    space: LocalSpaceReserves
  }) {
    this.#space = parts.space
    this.#logger = parts.logger
    this.#log = parts.log
    this.#pipeline = parts.pipeline
    this.#rewriter = parts.rewriter
    this.#syncFailureMark = parts.mark
    this.#fullDiskReason = parts.fullDisk
    this.#fencedReason = parts.fenced
    this.#onRefusal = parts.onRefusal
  }

  /** Stops accepting messages permanently. */
  close(): void {
    this.#isClosed = true
    this.#refuse('the broker is shutting down')
  }

  /** Checks again whether a disk is full, and whether the log can be opened. */
  update(): void {
    const pipeline = this.#pipeline
    pipeline.repair()
    if (pipeline.isBroken) return
    const before = pipeline.refusal
    pipeline.refusal = this.#refusalReason ?? this.#fencedReason() ?? this.#fullDiskReason()
    if (before === undefined && pipeline.refusal !== undefined) this.#onRefusal()
  }

  /** Whether the store is healthy: only a full disk could make it refuse messages. */
  get isHealthy(): boolean {
    return !this.#pipeline.isBroken && (this.#refusalReason ?? this.#fencedReason()) === undefined
  }

  /** Runs `append` without the full-disk check. Other reasons for a refusal still apply. */
  despiteFullDisk<Result>(append: () => Result): Result {
    const pipeline = this.#pipeline
    const { refusal } = pipeline
    if (!this.isHealthy) return append()
    pipeline.refusal = undefined
    try {
      return append()
    } finally {
      pipeline.refusal ??= refusal
    }
  }

  /** Runs `append`; a full disk refuses it only if this priority's reserve is used up, locally or in the Raft group. */
  withPriority<Result>(priority: AppendPriority, append: () => Result): Result {
    const pipeline = this.#pipeline
    const { groupRefusal } = pipeline
    const { group, own } = spaceRuleOf(priority)
    if (group && this.groupSpace?.[group]) pipeline.groupRefusal = undefined
    try {
      return own(this.#space) ? this.despiteFullDisk(append) : append()
    } finally {
      pipeline.groupRefusal = groupRefusal
    }
  }

  /**
   * Called when a datasync has failed. Refuses messages until the possibly lost data is rewritten and synced.
   * @param onRewritten called when that is done
   */
  diskFailed(error: unknown, onRewritten: () => void): void {
    const { durableEnd, writtenEnd } = this.#log
    this.#pipeline.answerUnconfirmed(writtenEnd, 'flushTimeout')
    this.#syncFailureMark.set(durableEnd)
    if (this.#isRewriting || this.#isClosed) return
    const reason = `could not sync the log to disk: ${messageOf(error)}`
    this.#logger.error({ error: messageOf(error), durableEnd }, reason)
    this.#isRewriting = true
    this.#refuse(reason)
    this.#rewriter.start(() => {
      this.#logger.warn(
        { durableEnd: this.#log.durableEnd },
        'the log is synced to disk again; accepting messages',
      )
      this.#isRewriting = false
      onRewritten()
      if (!this.#isClosed) this.#refuse(undefined)
    })
  }

  #refuse(reason: string | undefined): void {
    this.#refusalReason = reason
    this.update()
  }
}
