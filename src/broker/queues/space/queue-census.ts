import type { WorkSlices } from '../../../base/work-slices.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { LiveOffsets } from '../../../store/sizes/live-offsets.ts'
import type { Census } from '../../retention/record-owner.ts'
import type { Bases } from '../journal/entry-head.ts'
import { MESSAGES_QUEUE_ID } from '../journal/queue-topic.ts'
import type { IdSet } from '../model/id-set.ts'
import type { QueueState } from '../model/queue-state.ts'
import { LiveIds } from './live-ids.ts'

const RUNS_PER_STEP = 1024

/** So many queues, runs or words of a bitmap count as a step of `WorkSlices`. */
const ITEMS_PER_STEP = 64
const IDS_PER_ITEM = 32

/** The records that the engine needs. */
export class QueueCensus implements Census {
  /** Those of the engine when the census began. */
  readonly epoch: number
  readonly bases: Bases
  /** The log up to here has the removal of each dead message. Infinite until these are written. */
  logEnd = Number.POSITIVE_INFINITY
  /** A replica must first read the journal up to here, because an unread entry may use ids again. */
  journalEnd = 0
  readonly #messages: LiveIds
  readonly #journal: LiveIds

  /** @param decidedEnd an id below it is never added to a list again */
  constructor(epoch: number, bases: Bases, decidedEnd: number) {
    this.epoch = epoch
    this.bases = bases
    this.#messages = new LiveIds(decidedEnd)
    this.#journal = new LiveIds(bases.spareBase)
  }

  liveOf({ queueId, topic }: TopicQueue): LiveOffsets | undefined {
    if (topic !== QUEUES_TOPIC) return undefined
    return queueId === MESSAGES_QUEUE_ID ? this.#messages : this.#journal
  }

  /** Unites all lists. They may change meanwhile, because no id moves from one to another. */
  async take(state: QueueState, slices: WorkSlices): Promise<void> {
    for (const queue of state.all()) {
      for (const list of queue.lists())
        for (let from = this.#add(list, 0, slices); from >= 0; from = this.#add(list, from, slices))
          await slices.pause()
      if (slices.isDue(1 / ITEMS_PER_STEP)) await slices.pause()
    }
  }

  /** @returns the id at which it continues after a pause; -1 at the end */
  #add(list: IdSet, first: number, slices: WorkSlices): number {
    for (let end = first; ; ) {
      const runs = list.runsFrom(end, RUNS_PER_STEP)
      for (let at = 0; at < runs.length; at += 2) {
        const from = runs[at] as number
        end = runs[at + 1] as number
        this.#messages.add(from, end)
        if (slices.isDue((1 + (end - from) / IDS_PER_ITEM) / ITEMS_PER_STEP)) return end
      }
      if (runs.length < 2 * RUNS_PER_STEP) return -1
    }
  }
}
