import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import type { Steps } from '../base/steps.ts'
import { Turn } from '../base/turn.ts'
import { recordRestoredMarks } from '../broker/topics/producers/restored-marks.ts'
import { INVENTORY_FILE } from '../store/consume-queue/queue-inventory.ts'
import { logScrub } from '../store/damage/scrub/log-scrub.ts'
import { MessageStore } from '../store/message-store.ts'
import { ABORT_FILE } from '../store/recovery/abort-file.ts'
import type { StoreSettings } from '../store/store-settings.ts'
import type { Job } from './job.ts'
import type { SourceLog } from './restore-source.ts'

/** Number of rebuild steps between two checks of the abort signal. */
const STEPS_PER_YIELD = 256

/**
 * Builds queues, key index and checksums like `ternmq store rebuild`, and so checks each record again. @returns the
 * number of records
 */
export async function rebuildQueues(
  host: Host,
  job: Job,
  settings: StoreSettings,
  log: SourceLog,
): Promise<number> {
  const { disk } = host
  const { rootDir } = settings
  const deletions = log.deletedTopics.map(([topic, logEnd]) => `- ${topic} ${logEnd}\n`)
  INVENTORY_FILE.in(disk, rootDir).replaceSync(Buffer.from(deletions.join('')))
  const store = new MessageStore(host, new Turn(host.clock), {
    ...{ ...settings, ...log.shape, index: log.shape.index, commitLogFileBytes: log.fileBytes },
    ...{ isRebuild: true, acceptsHole: true, acceptsLostLog: false },
    // Turn retention off: a restore must not delete messages.
    retention: {
      ...settings.retention,
      fileReservedHours: Number.MAX_SAFE_INTEGER,
      isCleanForciblyEnabled: false,
    },
  })
  const marks = recordRestoredMarks(disk, store)
  const from = log.files[0]?.start ?? 0
  job.begin('building queues and key index', log.end - from)
  const doneBytes = (): number => Math.max((store.index?.nextOffset ?? 0) - from, 0)
  const { scannedRecords } = await runSteps(job, store.opening(marks), doneBytes)
  try {
    marks.save()
    const ends = log.queueStarts.map(([topic, queueId, end]) => ({ topic, queueId, end }))
    await store.expiredQueues.applyEnds(Buffer.from(JSON.stringify({ ends })))
    // Write the log's checksums now, while it is verified. The scrubber would accept damage from before its first pass.
    job.begin('writing checksums', log.end - from)
    for await (const { position } of logScrub(store.log, store.checksums).check()) {
      job.reportProgress(Number(position) - from)
      await job.yieldToEventLoop()
    }
  } finally {
    await store.close({ isPatient: true })
  }
  if (!ABORT_FILE.existsIn(disk, rootDir)) return scannedRecords
  throw new MqError('storeUnreadable', `the queues of ${rootDir} could not be saved: check its disk`)
}

async function runSteps<Result>(
  job: Job,
  steps: Steps<Result | undefined>,
  doneBytes: () => number,
): Promise<Result> {
  try {
    for (let count = 1; ; count++) {
      const next = steps.next()
      if (next.done) return next.value as Result
      if (count % STEPS_PER_YIELD !== 0) continue
      job.reportProgress(doneBytes())
      await job.yieldToEventLoop()
    }
  } finally {
    steps.return(undefined)
  }
}
