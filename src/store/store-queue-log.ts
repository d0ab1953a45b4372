import type { Logger } from '../base/host.ts'
import type { CommitLog } from './commit-log/commit-log.ts'
import type { LogHoles } from './commit-log/log-holes.ts'
import type { QueueLog } from './consume-queue/consume-queue.ts'
import type { TopicDeletions } from './consume-queue/topic-deletions.ts'
import type { RecordLookup } from './read/record-lookup.ts'
import type { CheckpointWriter } from './recovery/checkpoint-writer.ts'
import type { MissingEntries } from './recovery/missing-entries.ts'
import type { StoreStart } from './recovery/store-start.ts'

interface Store extends Pick<QueueLog, 'confirmedEnd' | 'entryChecksums' | 'sealed' | 'timeIndex'> {
  readonly log: CommitLog
  readonly deletions: TopicDeletions
}

interface Parts {
  readonly logger: Logger
  readonly holes: LogHoles
  readonly lookup: RecordLookup
  /** Accessors for three parts of the store that are created after the queues. */
  readonly start: () => StoreStart
  readonly checkpointer: () => CheckpointWriter
  readonly missing: () => MissingEntries
}

/** Connects the queues to the rest of their store. */
export function storeQueueLog(
  store: Store,
  { checkpointer, holes, logger, lookup, missing, start }: Parts,
): QueueLog {
  return {
    get minOffset() {
      return store.log.minOffset
    },
    get confirmedEnd() {
      return store.confirmedEnd
    },
    get durableEnd() {
      return store.log.durableEnd
    },
    get isRecovering() {
      return start().isRecovering
    },
    sealed: store.sealed,
    entryChecksums: store.entryChecksums,
    timeIndex: store.timeIndex,
    lostBetween: (from, end) => holes.between(from, end),
    holds: (queue, entry, isNoted) => lookup.holds(queue, entry, isNoted),
    hasRecordOf: (queue, entry) => lookup.hasRecordOf(queue, entry),
    savedEnd: ({ topic, queueId }) => checkpointer().queueEnds.of(topic, queueId),
    dispatchAgain: (queue, from, end) => {
      missing().complete(queue, from, end)
      if (queue.files.hasLost(0)) checkpointer().queueEnds.saveLost(queue, logger)
    },
    restoreStart: (queue, to) => {
      const from = Math.max(store.log.minOffset, store.deletions.all.get(queue.topic) ?? 0)
      missing().restoreStart(queue, from, to)
    },
    reloadEntries: (queue, range) => missing().reloadEntries(queue, range),
  }
}
