import { MqError } from '../../base/errors.ts'
import { highestOf } from '../../base/lists.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import { type RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { type Run, runIndexFrom, type Segment, TRACE_TOPIC } from '../segments/run.ts'
import type { SegmentWriter } from '../segments/segment-writer.ts'
import type { Tier } from '../segments/tier.ts'
import { lifeOfTrace } from './dead-traces.ts'
import { FileSorter, type SortJob } from './file-sorter.ts'
import type { SegmentSurvey } from './segment-survey.ts'

/** The state on which one change of the segments is based. */
export interface StepBasis extends SortJob {
  /** Its value after the change. */
  readonly expiredEnd: number
  readonly survey: SegmentSurvey
}

/**
 * One atomic change of the segments, which also drops all that the survey found dead. Use it in `Segments.exclusive`.
 * Each method throws MqError busy if the change must wait, or the disk's error.
 */
export class ReclaimStep {
  readonly #basis: StepBasis

  constructor(basis: StepBasis) {
    this.#basis = basis
  }

  async drop(): Promise<void> {
    await this.#settle()
    await this.#commit([], [])
  }

  /** Afterwards nothing needs the oldest log file. @returns `FileSorter.expiredTopics` */
  async sort(): Promise<ReadonlySet<string>> {
    const { host, store } = this.#basis
    await this.#settle()
    const sorter = new FileSorter(this.#basis)
    try {
      const added = await sorter.write()
      // a power loss must not take back the markers by which transactions were kept or dropped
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
   * @param isWanted is asked when they are read, which can find damage
   * @returns the new segments
   */
  async rewrite(old: readonly Segment[], isWanted = (): boolean => true): Promise<Segment[]> {
    const { host, store } = this.#basis
    const { segments } = store
    await this.drop()
    const slices = new WorkSlices(host.clock)
    const runs = old.flatMap((segment) => segment.runs)
    if (old.length > 1) runs.sort((one, other) => one.from - other.from)
    const writer = segments.writer({
      logEnd: highestOf(old.map(({ logEnd }) => logEnd)),
      label: old[0]?.label ?? '',
    })
    try {
      for (const [index, run] of runs.entries()) {
        // a segment without live traces vanishes
        const mayVanish = run.topic === TRACE_TOPIC && runs.length === 1
        if (!mayVanish && !this.#continues(run, runs[index - 1])) writer.beginRun(run, run.from, run.note)
        await this.#copy(run, writer, slices)
        writer.endRun(run, run.end)
      }
      if (!isWanted()) return []
      const add = await writer.finish()
      if (store.tier) await this.#upload(store.tier, old, add)
      this.#checkCurrent(runs.map(({ topic }) => topic))
      await segments.commit({ add, dropSegments: old })
      return add
    } finally {
      await writer.abort()
    }
  }

  /** Moves some runs of a segment into a new one. */
  async separate(segment: Segment, runs: readonly Run[]): Promise<void> {
    await this.#settle()
    await this.#replace(runs, segment, false)
  }

  /** Replaces undecided runs of one segment and class, whose transactions have ended, by their committed records. */
  async decide(segment: Segment, runs: readonly Run[]): Promise<void> {
    const { rules, store } = this.#basis
    await this.#settle()
    // a power loss must not take back the markers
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
    const { host, store } = this.#basis
    const [slices, writer] = [new WorkSlices(host.clock), store.segments.writer({ logEnd, label })]
    try {
      for (const run of runs) {
        writer.beginRun(run, run.from, decides ? '' : run.note)
        await this.#copy(
          run,
          writer,
          slices,
          decides ? store.queues.existing(run.topic, run.queueId) : undefined,
        )
        writer.endRun(run, run.end)
      }
      const add = await writer.finish()
      this.#checkCurrent(runs.map(({ topic }) => topic))
      await store.segments.commit({ add })
    } finally {
      await writer.abort()
    }
  }

  /** The next manifest of the bucket lacks the old segments, so it must be able to name the new ones. */
  async #upload(tier: Tier, old: readonly Segment[], add: readonly Segment[]): Promise<void> {
    await this.#basis.store.segments.settled()
    if (old.some(({ isSuccessor, object }) => isSuccessor || object !== undefined)) await tier.replace(add)
  }

  /** Whether two runs can become one. Other runs expire as a whole, so they stay apart. */
  #continues(run: Run, previous: Run | undefined): boolean {
    const { rules, store } = this.#basis
    if (!previous || !rules.liveOf(run)) return false
    const runs = store.segments.runsOf(run)
    return runs[runIndexFrom(runs, run.from) - 1] === previous
  }

  /** @param decided the queue of the run, if its markers and aborted records are left out */
  async #copy(run: Run, writer: SegmentWriter, slices: WorkSlices, decided?: ConsumeQueue): Promise<void> {
    const live = this.#basis.rules.liveOf(run)
    for await (const block of this.#basis.store.segments.reads.records(run)) {
      for (const record of recordsIn(block)) {
        const isDead =
          run.topic === TRACE_TOPIC
            ? lifeOfTrace(this.#basis, record) === 'dead'
            : live?.has(record.queueOffset) === false
        if (!isDead && this.#isCommitted(decided, record) && writer.add(record)) await writer.flush()
      }
      if (slices.isDue(STEPS_PER_READING)) await slices.pause()
      this.#checkCurrent([])
    }
  }

  #isCommitted(queue: ConsumeQueue | undefined, record: RecordScan): boolean {
    const fate = queue ? this.#basis.keeper.fateOf(queue, record) : 'kept'
    if (fate === 'undecided') throw new MqError('busy', `topic ${record.topic} has an open transaction`)
    return fate === 'kept'
  }

  async #settle(): Promise<void> {
    if (!(await this.#basis.keeper.whenSettled()))
      throw new MqError('busy', 'the group has not confirmed the retention of its topics')
  }

  async #commit(add: Segment[], topics: Iterable<string>): Promise<void> {
    const { expiredEnd, isExpired, store, survey } = this.#basis
    const { segments } = store
    const surveyed = [...survey.starts, ...survey.dyingSingly.flat()]
    this.#checkCurrent([...topics, ...surveyed.map(({ topic }) => topic)])
    // a store keeps RocketMQ's format as long as its files simply expire
    if (isExpired && add.length === 0 && segments.isEmpty && segments.expiredEnd === undefined) return
    await segments.commit({ add, expiredEnd, starts: survey.starts, dropSegments: survey.dead })
  }

  #checkCurrent(topics: readonly string[]): void {
    const { rules, store } = this.#basis
    if (!store.isOpen) throw new MqError('busy', 'the store is closing')
    for (const topic of new Set(topics))
      if (rules.isOutdated(topic))
        throw new MqError('busy', `the retention of topic ${topic} has just changed`)
  }
}
