import { Pace } from '../../../../admin/messages/resend/resend.ts'
import { counted } from '../../../../admin/output/rows.ts'
import { pause } from '../../../../admin/verb.ts'
import { IMPORTED, IMPORTED_DELAY } from '../../../../protocol/message/import-mark.ts'
import { encodeMessage } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PROPERTIES_BYTES_MAX } from '../../../../protocol/message/record-draft.ts'
import { isSystemTopic } from '../../../../protocol/model/names.ts'
import type { ImportJob } from './import-job.ts'
import { propertiesBytesOf, RecordBatch } from './record-batch.ts'
import { recallKeyOf, type SourceDelay, type SourceDelays, timerIdOf } from './source-delays.ts'
import { TakenDelays } from './taken-delays.ts'
import type { TargetBroker } from './target-broker.ts'

/** Maximum time for which the import waits for the timers that are about to be delivered at the source. */
const SETTLE_MS_MAX = 20_000
const SETTLE_INTERVAL_MS = 250

/** Room for the properties that the target adds to a timer. */
const TIMER_PROPERTIES_BYTES = 256

/** Properties about the wait at the source. The delay of a span would begin again. */
const dropped: ReadonlySet<string> = new Set([
  ...[PropertyName.TIMER_DELAY_SEC, PropertyName.TIMER_DELAY_MS, PropertyName.TIMER_ROLL_TIMES],
  ...[PropertyName.TIMER_ENQUEUE_MS, PropertyName.TIMER_DEQUEUE_MS, PropertyName.CRC32, IMPORTED],
])

interface Parts {
  readonly job: ImportJob
  readonly waiting: SourceDelays
  readonly target: TargetBroker
  readonly taken: TakenDelays
  /** Whether the user has chosen a topic. */
  readonly hasTopic: (topic: string) => boolean
  /** The id at the target of a queue of this broker. Undefined if the import does not copy it. */
  readonly queueIdOf: (topic: string, queueId: number) => number | undefined
}

/** Turns the messages that wait at one broker of the source into timers of the target. */
export class DelayImport {
  /** Number of messages that the target lacks. Known after `survey`. */
  count = 0
  readonly #parts: Parts
  readonly #recalled = new Set<string>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** See `SourceDelays.poppingGroups`. Known after `survey`. */
  get poppingGroups(): ReadonlySet<string> {
    return this.#parts.waiting.poppingGroups
  }

  /** Finds the recalls, and counts the other messages. */
  async survey(): Promise<void> {
    const { job, waiting } = this.#parts
    for await (const delay of waiting.read(job.context.signal)) {
      if (delay.isRecall) this.#recalled.add(recallKeyOf(delay))
    }
    // a timer that was stored again counts once, and a recall not at all
    const seen = new TakenDelays()
    for await (const { delay, mark } of this.#lacking()) {
      if (!seen.lacks(delay, mark)) continue
      seen.add(mark)
      this.count++
    }
  }

  async copy(): Promise<void> {
    const { job, target, taken } = this.#parts
    const { context, options, report } = job
    const pace = new Pace(context, options.rate)
    let copied = 0
    const batch = new RecordBatch(options.rate, async (records) => {
      await pace.step(records.length)
      if (context.signal.aborted) return
      const tooLarge = await target.delays(records)
      if (tooLarge > 0) this.#leave('some have no room for more properties')
      report.counts.delays += records.length - tooLarge
      copied += records.length
      context.progress(copied, this.count, 'delayed messages')
    })
    for await (const { delay, mark, queueId } of this.#lacking()) {
      const propertiesBytes = propertiesOf(delay, mark, queueId)
      if (propertiesBytes.length > PROPERTIES_BYTES_MAX - TIMER_PROPERTIES_BYTES) {
        this.#leave('some have no room for more properties')
        continue
      }
      taken.add(mark)
      await batch.add(encodeMessage({ ...delay.message, propertiesBytes }))
    }
    await batch.flush()
  }

  /** Waits until the source has delivered the timers that were too close to their time to be taken. */
  async settle(): Promise<void> {
    const { job, waiting } = this.#parts
    const { clock, signal } = job.context
    const endMs = clock.monoMs() + SETTLE_MS_MAX
    while (!signal.aborted && !(await waiting.isSettled())) {
      if (clock.monoMs() > endMs) return this.#leave('the source has not delivered some timers that are due')
      await pause(job.context, SETTLE_INTERVAL_MS)
    }
  }

  /** Reports the messages as left at the source. */
  leaveAll(reason: string): void {
    const { job, waiting } = this.#parts
    const name = `${counted(this.count, 'message')} on ${waiting.source.brokerName}`
    if (this.count > 0) job.report.leave({ what: 'delays', name, reason })
  }

  async *#lacking(): AsyncGenerator<{ delay: SourceDelay; mark: string; queueId: number }> {
    const { hasTopic, job, queueIdOf, taken, waiting } = this.#parts
    for await (const delay of waiting.read(job.context.signal)) {
      if (isSystemTopic(delay.topic) || !hasTopic(delay.topic)) continue
      if (!delay.isRecall && this.#recalled.has(recallKeyOf(delay))) continue
      const mark = TakenDelays.markOf(waiting.source.brokerName, delay)
      if (!taken.lacks(delay, mark)) continue
      // a recall is for no queue
      const queueId = queueIdOf(delay.topic, delay.isRecall ? 0 : delay.queueId)
      if (queueId !== undefined) yield { delay, mark, queueId }
      else
        job.report.leave({
          what: 'delays',
          name: delay.topic,
          reason: 'Their topic is deleted, or is not imported.',
        })
    }
  }

  #leave(cause: string): void {
    const { job, waiting } = this.#parts
    const reason = `Not all are imported: ${cause}. Run the import again when the source has delivered them.`
    job.report.leave({ what: 'delays', name: waiting.source.brokerName, reason, isFailure: true })
  }
}

function propertiesOf(delay: SourceDelay, mark: string, queueId: number): Buffer {
  const properties = new Map([...delay.message.properties].filter(([name]) => !dropped.has(name)))
  properties.set(PropertyName.REAL_QID, String(queueId))
  properties.set(PropertyName.TIMER_DELIVER_MS, String(delay.dueMs))
  properties.set(IMPORTED_DELAY, mark)
  if (delay.isRecall) properties.set(PropertyName.TIMER_DEL_UNIQKEY, timerIdOf(delay))
  return propertiesBytesOf(properties)
}
