import { MqError } from '../../base/errors.ts'
import { highestOf } from '../../base/lists.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { type RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { type Run, runIndexFrom, type Segment, TRACE_TOPIC } from '../segments/run.ts'
import type { SegmentWriter } from '../segments/segment-writer.ts'
import type { Tier } from '../segments/tier.ts'
import { traceLifetimeOf } from './dead-traces.ts'
import { FileSorter, type SortJob } from './file-sorter.ts'
import type { SegmentSurvey } from './segment-survey.ts'

/** The inputs of one step that frees space by changing segments. */
export interface ReclaimContext extends SortJob {
  /** Log offset before which records with default retention count as expired after this step. */
  readonly expiredEnd: number
  readonly survey: SegmentSurvey
}

/**
 * One atomic change of the segments, which also drops all runs that are no longer needed. Use it in
 * `Segments.exclusive`. Each method throws MqError busy if the change must wait, or the disk's error.
 */
export class ReclaimStep {
  readonly #context: ReclaimContext

  constructor(basis: ReclaimContext) {
    this.#context = basis
  }

  async drop(): Promise<void> {
    await this.#awaitRulesCommitted()
    await this.#commit([], [])
  }

  /**
   * Sorts the oldest log file into segments, so that it can be deleted. @returns the topics that lose expired records
   */
  async sort(): Promise<ReadonlySet<string>> {
    const { host, store } = this.#context
    await this.#awaitRulesCommitted()
    const sorter = new FileSorter(this.#context)
    try {
      const added = await sorter.write()
      // Sync the log first: a power loss must not undo the markers that decided which transactions were kept.
      if (added.length > 0) await store.log.datasync()
      await store.tier?.offer(added)
      await this.#commit(added, sorter.topics)
    } finally {
      await sorter.close()
    }
    for (const { end, from, reason } of sorter.lost)
      host.log.error({ from, end, reason }, 'a sorted log file had a damaged part; its messages are lost')
    return sorter.expiredTopics
  }

  /**
   * Replaces a segment, or several of one queue, by their live records.
   * @param isWanted called after reading them, which can find damage; false cancels the rewrite
   * @returns the new segments
   */
  async rewrite(old: readonly Segment[], isWanted = (): boolean => true): Promise<Segment[]> {
    const { host, isBulk, store } = this.#context
    const { segments } = store
    await this.drop()
    const slices = new WorkSlices(host.clock, undefined, isBulk)
    const runs = old.flatMap((segment) => segment.runs)
    if (old.length > 1) runs.sort((one, other) => one.from - other.from)
    const writer = segments.writer(
      {
        logEnd: highestOf(old.map(({ logEnd }) => logEnd)),
        label: old[0]?.label ?? '',
      },
      { isBulk },
    )
    try {
      for (const [index, run] of runs.entries()) {
        // Do not keep an empty run for traces (bodiless record copies), so that a segment with only those can go.
        const mayVanish = run.topic === TRACE_TOPIC && runs.length === 1
        if (!mayVanish && !this.#canMergeWithPrevious(run, runs[index - 1]))
          writer.beginRun(run, run.from, run.note)
        await this.#copyLiveRecords(run, writer, slices)
        writer.endRun(run, run.end)
      }
      if (!isWanted()) return []
      const add = await writer.finish()
      if (store.tier) await this.#upload(store.tier, old, add)
      this.#throwIfRulesOutdated(runs.map(({ topic }) => topic))
      await segments.commit({ add, dropSegments: old })
      return add
    } finally {
      await writer.abort()
    }
  }

  /** Moves some runs of a segment into a new one. */
  async separate(segment: Segment, runs: readonly Run[]): Promise<void> {
    await this.#awaitRulesCommitted()
    await this.#replace(runs, segment, false)
  }

  /** Rewrites runs that had open transactions, which have ended since, with only their committed records. */
  async resolveTransactions(segment: Segment, runs: readonly Run[]): Promise<void> {
    const { rules, store } = this.#context
    await this.#awaitRulesCommitted()
    // Sync the log first, so that a power loss cannot undo the transaction markers.
    await store.log.datasync()
    store.segments.decidedAt = store.confirmedEnd
    await this.#replace(runs, { logEnd: segment.logEnd, label: rules.classOf(runs[0] as Run) }, true)
    store.tier?.hurry()
  }

  async #replace(
    runs: readonly Run[],
    { label, logEnd }: Pick<Segment, 'label' | 'logEnd'>,
    decides: boolean,
  ): Promise<void> {
    const { host, store } = this.#context
    const [slices, writer] = [new WorkSlices(host.clock), store.segments.writer({ logEnd, label })]
    try {
      for (const run of runs) {
        writer.beginRun(run, run.from, decides ? '' : run.note)
        await this.#copyLiveRecords(
          run,
          writer,
          slices,
          decides ? store.queues.existing(run.topic, run.queueId) : undefined,
        )
        writer.endRun(run, run.end)
      }
      const add = await writer.finish()
      this.#throwIfRulesOutdated(runs.map(({ topic }) => topic))
      await store.segments.commit({ add })
    } finally {
      await writer.abort()
    }
  }

  /** Uploads the replacements of uploaded segments, because the bucket's next manifest drops the old ones. */
  async #upload(tier: Tier, old: readonly Segment[], add: readonly Segment[]): Promise<void> {
    await this.#context.store.segments.settled()
    if (old.some(({ isSuccessor, object }) => isSuccessor || object !== undefined)) await tier.replace(add)
  }

  /** Whether two adjacent runs can be merged: only if their records are deleted one by one, not run by run. */
  #canMergeWithPrevious(run: Run, previous: Run | undefined): boolean {
    const { rules, store } = this.#context
    if (!previous || !rules.liveOf(run)) return false
    const runs = store.segments.runsOf(run)
    return runs[runIndexFrom(runs, run.from) - 1] === previous
  }

  /** Copies a run's live records. If `decided` (the run's queue) is given, drops markers and aborted records too. */
  async #copyLiveRecords(
    run: Run,
    writer: SegmentWriter,
    slices: WorkSlices,
    decided?: ConsumeQueue,
  ): Promise<void> {
    const live = this.#context.rules.liveOf(run)
    for await (const block of this.#context.store.segments.reads.records(run)) {
      for (const record of recordsIn(block)) {
        const isDead =
          run.topic === TRACE_TOPIC
            ? traceLifetimeOf(this.#context, record) === 'dead'
            : live?.has(record.queueOffset) === false
        if (!isDead && this.#isCommitted(decided, record) && writer.add(record)) await writer.flush()
      }
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      this.#throwIfRulesOutdated([])
    }
  }

  #isCommitted(queue: ConsumeQueue | undefined, record: RecordScan): boolean {
    const fate = queue ? this.#context.retentionRules.transactionOutcomeOf(queue, record) : 'kept'
    if (fate === 'undecided') throw new MqError('busy', `topic ${record.topic} has an open transaction`)
    return fate === 'kept'
  }

  async #awaitRulesCommitted(): Promise<void> {
    if (!(await this.#context.retentionRules.whenSettled()))
      throw new MqError('busy', 'the group has not confirmed the retention of its topics')
  }

  async #commit(add: Segment[], topics: Iterable<string>): Promise<void> {
    const { expiredEnd, isExpired, store, survey } = this.#context
    const { segments } = store
    const surveyed = [...survey.starts, ...survey.dyingSingly.flat()]
    this.#throwIfRulesOutdated([...topics, ...surveyed.map(({ topic }) => topic)])
    // Write no manifest: a store keeps RocketMQ's format as long as its log files simply expire.
    if (isExpired && add.length === 0 && segments.isEmpty && segments.expiredEnd === undefined) return
    await segments.commit({ add, expiredEnd, starts: survey.starts, dropSegments: survey.dead })
  }

  #throwIfRulesOutdated(topics: readonly string[]): void {
    const { rules, store } = this.#context
    if (!store.isOpen) throw new MqError('busy', 'the store is closing')
    for (const topic of new Set(topics))
      if (rules.isOutdated(topic))
        throw new MqError('busy', `the retention of topic ${topic} has just changed`)
  }
}
