import type { Steps } from '../../base/steps.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { orIfUnreadable } from '../consume-queue/unreadable-queues.ts'
import { type Run, TRACE_TOPIC } from '../segments/run.ts'
import type { Segments } from '../segments/segments.ts'

interface Parts {
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly queues: ConsumeQueueTable
  readonly segments: Segments
}

/** Extends each queue that has lost entries to its end in segments, so that new messages do not reuse offsets. */
export function* restoreSealedEnds({ damage, log, queues, segments }: Parts): Steps {
  for (const runs of segments.queues()) {
    const { end, lastPosition, queueId, segment, topic } = runs.at(-1) as Run
    // Do not extend the queue if another replica will send these records again.
    const isAwaited = segment.logEnd > log.end && lastPosition >= log.minOffset && damage.hasReplicas()
    yield
    if (topic === TRACE_TOPIC || isAwaited || queues.reaches(topic, queueId, end)) continue
    orIfUnreadable(undefined, () => {
      const queue = queues.queue(queues.topic(topic), queueId)
      const lastRecordAt = Math.min(lastPosition, log.minOffset - 1)
      if (lastRecordAt >= 0 && queues.continueAt(queue, { queueOffset: end, lastRecordAt })) return
      queue.extendTo(end)
      queues.markDirty(queue)
    })
  }
}
