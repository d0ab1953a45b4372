import type { WorkSlices } from '../../../base/work-slices.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { LiveOffsets } from '../../../store/sizes/live-offsets.ts'
import type { LiveSnapshot } from '../../retention/record-owner.ts'
import type { CheckpointOffsets } from '../journal/entry-head.ts'
import { MESSAGES_QUEUE_ID } from '../journal/queue-topic.ts'
import type { IdSet } from '../model/id-set.ts'
import type { QueueState } from '../model/queue-state.ts'
import { LiveIds } from './live-ids.ts'

const RANGES_PER_STEP = 1024

/** This many queues, id ranges or bitmap words count as one step of `WorkSlices`. */
const ITEMS_PER_STEP = 64
const IDS_PER_ITEM = 32

/** A snapshot of the message and journal records that the queue engine still needs. */
export class QueueLiveSnapshot implements LiveSnapshot {
  /** The engine's epoch and checkpoint offsets when the snapshot began. */
  readonly epoch: number
  readonly bases: CheckpointOffsets
  /** The log up to here has the removals of all messages that the snapshot omits. Infinite until those are written. */
  logEnd = Number.POSITIVE_INFINITY
  /** A replica must read the journal up to here before using the snapshot, as an unread entry may reuse ids. */
  journalEnd = 0
  readonly #messages: LiveIds
  readonly #journal: LiveIds

  /** @param decidedEnd no id below this one is ever added to a message list again */
  constructor(epoch: number, bases: CheckpointOffsets, decidedEnd: number) {
    this.epoch = epoch
    this.bases = bases
    this.#messages = new LiveIds(decidedEnd)
    this.#journal = new LiveIds(bases.spareBase)
  }

  liveOf({ queueId, topic }: TopicQueue): LiveOffsets | undefined {
    if (topic !== QUEUES_TOPIC) return undefined
    return queueId === MESSAGES_QUEUE_ID ? this.#messages : this.#journal
  }

  /** Collects the ids of all message lists. The lists may change meanwhile, because no id moves between them. */
  async collect(state: QueueState, slices: WorkSlices): Promise<void> {
    for (const queue of state.all()) {
      for (const list of queue.lists())
        for (let from = this.#add(list, 0, slices); from >= 0; from = this.#add(list, from, slices))
          await slices.pause()
      if (slices.isDue(1 / ITEMS_PER_STEP)) await slices.pause()
    }
  }

  /** Adds a list's ids from `first` on. @returns the id at which to continue after a pause; -1 at the end */
  #add(list: IdSet, first: number, slices: WorkSlices): number {
    for (let end = first; ; ) {
      const runs = list.rangesFrom(end, RANGES_PER_STEP)
      for (let at = 0; at < runs.length; at += 2) {
        const from = runs[at] as number
        end = runs[at + 1] as number
        this.#messages.add(from, end)
        if (slices.isDue((1 + (end - from) / IDS_PER_ITEM) / ITEMS_PER_STEP)) return end
      }
      if (runs.length < 2 * RANGES_PER_STEP) return -1
    }
  }
}
