import { StepRateLimiter } from '../../../../admin/messages/resend/resend.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { pause } from '../../../../admin/verb.ts'
import { IMPORTED, IMPORTED_DELAY } from '../../../../protocol/message/import-mark.ts'
import { encodeMessage } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PROPERTIES_BYTES_MAX } from '../../../../protocol/message/record-draft.ts'
import { isSystemTopic } from '../../../../protocol/model/names.ts'
import type { ImportJob } from './import-job.ts'
import { ImportedDelays } from './imported-delays.ts'
import { propertiesBytesOf, RecordBatch } from './record-batch.ts'
import { recallKeyOf, type SourceDelay, type SourceDelays, timerIdOf } from './source-delays.ts'
import type { TargetBroker } from './target-broker.ts'

/** Maximum time for which the import waits for the timers that are about to be delivered at the source. */
const TIMER_WAIT_MS_MAX = 20_000
const TIMER_POLL_MS = 250

/** Bytes reserved for the properties that the target adds to a timer message. */
const TIMER_PROPERTIES_BYTES = 256

/** Properties that are not copied. They describe the wait at the source; a relative delay would start over. */
const droppedProperties: ReadonlySet<string> = new Set([
  ...[PropertyName.TIMER_DELAY_SEC, PropertyName.TIMER_DELAY_MS, PropertyName.TIMER_ROLL_TIMES],
  ...[PropertyName.TIMER_ENQUEUE_MS, PropertyName.TIMER_DEQUEUE_MS, PropertyName.CRC32, IMPORTED],
])

interface DelayImportParts {
  readonly job: ImportJob
  readonly waiting: SourceDelays
  readonly target: TargetBroker
  readonly taken: ImportedDelays
  /** Whether the user has chosen a topic. */
  readonly hasTopic: (topic: string) => boolean
  /** Returns the target queue id for a source queue. Undefined if the import does not copy that queue. */
  readonly queueIdOf: (topic: string, queueId: number) => number | undefined
}

/** Imports one source broker's pending delayed messages as timer messages of the target. */
export class DelayImport {
  /** Number of delayed messages that the target lacks. Set by `scan`. */
  count = 0
  readonly #parts: DelayImportParts
  readonly #recalled = new Set<string>()

  constructor(parts: DelayImportParts) {
    this.#parts = parts
  }

  /** Groups that may have unacknowledged pops, whose checkpoints are still timers at the source. Set by `scan`. */
  get poppingGroups(): ReadonlySet<string> {
    return this.#parts.waiting.poppingGroups
  }

  /** Finds the recalled messages, and counts the messages to import. */
  async scan(): Promise<void> {
    const { job, waiting } = this.#parts
    for await (const delay of waiting.read(job.context.signal)) {
      if (delay.isRecall) this.#recalled.add(recallKeyOf(delay))
    }
    // Track the timers seen, to count a rescheduled timer only once. Recalls (timer cancellations) are not counted.
    const seen = new ImportedDelays()
    for await (const { delay, mark } of this.#missingAtTarget()) {
      if (!seen.lacks(delay, mark)) continue
      seen.add(mark)
      this.count++
    }
  }

  async copy(): Promise<void> {
    const { job, target, taken } = this.#parts
    const { context, options, report } = job
    const pace = new StepRateLimiter(context, options.rate)
    let copied = 0
    const batch = new RecordBatch(options.rate, async (records) => {
      await pace.step(records.length)
      if (context.signal.aborted) return
      const tooLarge = await target.importDelays(records)
      if (tooLarge > 0) this.#reportIncomplete('some have no room for more properties')
      report.counts.delays += records.length - tooLarge
      copied += records.length
      context.progress(copied, this.count, 'delayed messages')
    })
    for await (const { delay, mark, queueId } of this.#missingAtTarget()) {
      const propertiesBytes = propertiesOf(delay, mark, queueId)
      if (propertiesBytes.length > PROPERTIES_BYTES_MAX - TIMER_PROPERTIES_BYTES) {
        this.#reportIncomplete('some have no room for more properties')
        continue
      }
      taken.add(mark)
      await batch.add(encodeMessage({ ...delay.message, propertiesBytes }))
    }
    await batch.flush()
  }

  /** Waits until the source has delivered the timers that were due too soon to be imported. */
  async awaitImminentTimers(): Promise<void> {
    const { job, waiting } = this.#parts
    const { clock, signal } = job.context
    const endMs = clock.monoMs() + TIMER_WAIT_MS_MAX
    while (!signal.aborted && !(await waiting.areOmittedTimersDelivered())) {
      if (clock.monoMs() > endMs)
        return this.#reportIncomplete('the source has not delivered some timers that are due')
      await pause(job.context, TIMER_POLL_MS)
    }
  }

  /** Reports that all these delayed messages stay at the source. */
  reportAllSkipped(reason: string): void {
    const { job, waiting } = this.#parts
    const name = `${countText(this.count, 'message')} on ${waiting.source.brokerName}`
    if (this.count > 0) job.report.addSkipped({ what: 'delays', name, reason })
  }

  async *#missingAtTarget(): AsyncGenerator<{ delay: SourceDelay; mark: string; queueId: number }> {
    const { hasTopic, job, queueIdOf, taken, waiting } = this.#parts
    for await (const delay of waiting.read(job.context.signal)) {
      if (isSystemTopic(delay.topic) || !hasTopic(delay.topic)) continue
      if (!delay.isRecall && this.#recalled.has(recallKeyOf(delay))) continue
      const mark = ImportedDelays.markOf(waiting.source.brokerName, delay)
      if (!taken.lacks(delay, mark)) continue
      // A recall has no destination queue, so use queue 0.
      const queueId = queueIdOf(delay.topic, delay.isRecall ? 0 : delay.queueId)
      if (queueId !== undefined) yield { delay, mark, queueId }
      else
        job.report.addSkipped({
          what: 'delays',
          name: delay.topic,
          reason: 'Their topic is deleted, or is not imported.',
        })
    }
  }

  #reportIncomplete(cause: string): void {
    const { job, waiting } = this.#parts
    const reason = `Not all are imported: ${cause}. Run the import again when the source has delivered them.`
    job.report.addSkipped({ what: 'delays', name: waiting.source.brokerName, reason, isFailure: true })
  }
}

function propertiesOf(delay: SourceDelay, mark: string, queueId: number): Buffer {
  const properties = new Map([...delay.message.properties].filter(([name]) => !droppedProperties.has(name)))
  properties.set(PropertyName.REAL_QID, String(queueId))
  properties.set(PropertyName.TIMER_DELIVER_MS, String(delay.dueMs))
  properties.set(IMPORTED_DELAY, mark)
  if (delay.isRecall) properties.set(PropertyName.TIMER_DEL_UNIQKEY, timerIdOf(delay))
  return propertiesBytesOf(properties)
}
