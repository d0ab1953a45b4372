import { MqError, messageOf } from '../../../base/errors.ts'
import type { Clock, Logger, Random } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { StepRunner, Steps } from '../../../base/steps.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { KeyWalk } from '../../../protocol/batch/key-walk.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { shuttingDown } from '../../shutting-down.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { StoredTable } from '../../tables/metadata/metadata.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { Producers } from '../../topics/producers/producers.ts'
import type { QueueViews } from '../../topics/view/queue-views.ts'
import { keyMemoryOf } from '../compaction/compaction-rules.ts'
import { usedQueuesOf } from '../retained-queues.ts'
import type { TopicPolicies } from '../topic-policies.ts'
import { type Carry, CarryJob, type JobParts } from './carry-job.ts'
import type { Part } from './retained-format.ts'
import type { RetainedRecords } from './retained-records.ts'

/** How long the deletion of files waits for a run. A longer run continues in the background. */
const WAIT_MS_MAX = 2000

/** Pause after a failed run. It doubles with each further one. */
const RETRY_MS_MIN = 5000
const RETRY_MS_MAX = 600_000

/** How often a job looks again while the store is busy. */
const POLL_MS = 100

/** A younger part is written again only if that frees enough space. */
const YOUNG_MS = 3_600_000

/** Share of a log file at which a part is complete, unless its topic is compacted. */
const PART_SHARE = 1 / 4

/** Maximum number of offsets that one job adds to a compacted part. Each takes a bit of memory. */
const OFFSETS_MAX = 2 ** 28

interface Parts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly random: Random
  readonly memoryBytes: number
  readonly storeHost: Buffer
  readonly topics: TopicTable
  readonly policies: TopicPolicies
  readonly retained: RetainedRecords
  readonly views: QueueViews
  readonly producers: Producers
}

/** What the queues need of the log. */
interface Survey {
  /** The queues that need files which are about to be deleted, each with its first log offset. */
  readonly due: Map<ConsumeQueue, number>
  /** The lowest of these offsets, and its topic. */
  at: number
  topic: string
  /** Size of all parts. */
  keptBytes: number
}

/**
 * Below level 5, carries the records that must be kept to the end of the log, before their files are deleted. Until then it
 * holds these files, also on a full disk. Slaves and followers only hold them: they copy the new parts.
 */
export class Carrier implements BrokerFeature {
  readonly #parts: Parts
  readonly #steps: StepRunner
  #job: JobParts | undefined
  #isActive = false
  #running: Promise<void> | undefined
  #wake: () => void = () => undefined
  #retryMs = 0
  #restsUntilMs = 0

  constructor(parts: Parts) {
    this.#parts = parts
    this.#steps = parts.scope.runner()
  }

  get #jobParts(): JobParts {
    const parts = this.#parts
    this.#job ??= {
      ...parts,
      blocks: parts.retained.blocks,
      walk: new KeyWalk(),
      slices: new WorkSlices(parts.clock),
      keyMemoryBytes: keyMemoryOf(parts.memoryBytes),
      until: (isDone) => this.#until(isDone),
      wake: () => this.#wake(),
    }
    return this.#job
  }

  /** Called when the broker may add to its log. */
  start(): void {
    this.#isActive = true
  }

  *watchedTopics(load: (table: StoredTable) => Steps): Steps<string[]> {
    const { table } = this.#parts.policies
    yield* load(table)
    return [...table.all.keys(), RETAINED_TOPIC]
  }

  /** See `MessageStore.waitingFrom`. */
  async waitingFrom(minOffset: number, isForced: boolean): Promise<number> {
    const { clock, log, policies, store } = this.#parts
    if (policies.table.all.size === 0 || minOffset <= store.log.minOffset) return minOffset
    let survey = await this.#survey(minOffset)
    if (survey.due.size > 0 && this.#isActive && clock.monoMs() >= this.#restsUntilMs) {
      this.#running ??= this.#run(survey, minOffset, isForced).finally(() => {
        this.#running = undefined
      })
      await this.#parts.scope.sleep(WAIT_MS_MAX, this.#running)
      survey = await this.#survey(minOffset)
    }
    const { at, keptBytes, topic } = survey
    if (this.#parts.scope.isClosed) return 0
    if (isForced && !this.#running && at < store.log.minOffset + store.log.files.fileBytes)
      log.error({ topic, keptBytes }, this.#isActive ? FULL_TEXT : FULL_COPY_TEXT)
    // a power loss must not take the new parts after the old ones are deleted
    if (keptBytes > 0 && at > store.log.minOffset) await store.log.datasync()
    return at
  }

  /** After a stop, it says that all files are needed. */
  async #survey(minOffset: number): Promise<Survey> {
    try {
      return await this.#steps.run(this.#surveying(minOffset))
    } catch (error) {
      if (!this.#parts.scope.isClosed) throw error
      return { due: new Map(), at: 0, topic: '', keptBytes: 0 }
    }
  }

  *#surveying(minOffset: number): Steps<Survey> {
    const { retained, policies } = this.#parts
    const survey: Survey = { due: new Map(), at: minOffset, topic: '', keptBytes: 0 }
    yield* retained.parts.updating()
    for (const topic of policies.topics()) {
      for (const queue of policies.of(topic).ownsExpiry ? usedQueuesOf(this.#parts, topic) : []) {
        const at = this.#neededFrom(queue)
        if (at < minOffset) survey.due.set(queue, at)
        if (at < survey.at) Object.assign(survey, { at, topic })
        survey.keptBytes += sizeOf(retained.partsOf(queue))
        yield
      }
      yield
    }
    return survey
  }

  /** The first offset of a queue that is neither in a part nor deleted. */
  #uncoveredOf(queue: ConsumeQueue): number {
    const { retained, views } = this.#parts
    return Math.max(
      retained.partsOf(queue).at(-1)?.end ?? 0,
      views.of(queue, 'topic').start,
      queue.localStart,
    )
  }

  /** Log offset from which on a queue needs the files. */
  #neededFrom(queue: ConsumeQueue): number {
    const { retained, policies, store } = this.#parts
    const offset = this.#uncoveredOf(queue)
    const isNeeded = offset < queue.maxOffset && retained.isKeeping(policies.of(queue.topic))
    const at = isNeeded
      ? (queue.entrySync(offset)?.physicalOffset ?? store.log.minOffset)
      : Number.POSITIVE_INFINITY
    return retained.partsOf(queue).reduce((lowest, { logAt }) => Math.min(lowest, logAt), at)
  }

  /** Frees one file after the other, so that the first ones can go although the disk has no space for the rest. */
  async #run({ due, keptBytes }: Survey, minOffset: number, isForced: boolean): Promise<void> {
    const { clock, log, store } = this.#parts
    const { fileBytes } = store.log.files
    // new messages must outweigh the rewritten bytes, which bounds the copying for any fileReservedTime
    const otherBytes = store.log.end - store.log.minOffset - keptBytes
    const isWorthIt = otherBytes >= fileBytes + (isForced ? keptBytes / 4 : keptBytes)
    const mayCarry = ({ parts }: Carry): boolean =>
      isWorthIt || parts.every(({ sealedMs }) => !isForced && store.time.ageMs(sealedMs) >= YOUNG_MS)
    let topic = ''
    try {
      for (let end = store.log.minOffset + fileBytes; end <= minOffset; end += fileBytes) {
        for (const [queue, at] of due) {
          topic = queue.topic
          if (at < end && !(await this.#free(queue, end, mayCarry))) return
        }
      }
      this.#retryMs = 0
    } catch (error) {
      if (this.#parts.scope.isClosed || store.keeper?.canSort) return
      this.#retryMs = Math.min(Math.max(2 * this.#retryMs, RETRY_MS_MIN), RETRY_MS_MAX)
      this.#restsUntilMs = clock.monoMs() + this.#retryMs
      log.warn(
        { topic, error: messageOf(error), retryMs: this.#retryMs },
        'could not carry retained records forward; their log files stay',
      )
    }
  }

  /** @returns whether the queue no longer needs the log before `end` */
  async #free(queue: ConsumeQueue, end: number, mayCarry: (carry: Carry) => boolean): Promise<boolean> {
    const { log } = this.#parts
    const { slices } = this.#jobParts
    const { queueId, topic } = queue
    if (slices.isDue(8)) await slices.pause()
    await this.#until(() => true)
    try {
      while (!queue.isDeleted && this.#neededFrom(queue) < end) {
        const carry = this.#plan(queue, end)
        if (!carry || !mayCarry(carry)) return false
        const lost = carry.queueFrom - Math.max(carry.parts.at(-1)?.end ?? carry.queueFrom, carry.from)
        if (lost > 0)
          log.error({ topic, queueId, lost }, 'log files were deleted before their records were kept')
        const bytes = await new CarryJob(this.#jobParts, carry).run()
        log.info({ topic, queueId, from: carry.from, bytes }, 'carried retained records forward')
      }
    } catch (error) {
      if (!queue.isDeleted) throw error
    }
    return true
  }

  /** @returns undefined if an open transaction is in the way */
  #plan(queue: ConsumeQueue, logEnd: number): Carry | undefined {
    const { retained, policies, store, views } = this.#parts
    const policy = policies.of(queue.topic)
    const { stableEnd, start } = views.of(queue, 'topic')
    const [all, uncovered] = [retained.partsOf(queue), this.#uncoveredOf(queue)]
    const bytesMax = policy.isCompacted ? Number.POSITIVE_INFINITY : store.log.files.fileBytes * PART_SHARE
    const expiring = all.find(({ logAt }) => logAt < logEnd)
    // a small last part grows, so that a quiet queue has only one
    const growing = all.slice(-1).filter(({ logBytes }) => logBytes < bytesMax)
    const carry = { queue, policy, bytesMax }
    if (expiring && !policy.isCompacted && !(growing.includes(expiring) && retained.isKeeping(policy))) {
      const { end, from } = expiring
      return { ...carry, parts: [expiring], from: Math.max(from, start), queueFrom: end, end }
    }
    const parts = policy.isCompacted ? all : growing
    const end = Math.max(uncovered, Math.min(stableEnd, uncovered + OFFSETS_MAX))
    if (!expiring && end === uncovered) return undefined
    return { ...carry, parts, from: Math.max(parts[0]?.from ?? uncovered, start), queueFrom: uncovered, end }
  }

  /** See `WriterParts`. A leader that steps down never learns the outcome of its messages. */
  async #until(isDone: () => boolean): Promise<void> {
    for (;;) {
      if (this.#parts.scope.isClosed) throw shuttingDown()
      if (this.#parts.store.keeper?.canSort) throw new MqError('busy', 'segments have replaced carrying')
      if (isDone()) return
      await this.#parts.scope.sleep(
        POLL_MS,
        new Promise<void>((resolve) => {
          this.#wake = resolve
        }),
      )
    }
  }
}

const FULL_TEXT =
  'the disk is nearly full, but the oldest log file has records that a topic must keep. Add space, or delete records or topics'

const FULL_COPY_TEXT =
  'the disk is nearly full, but the oldest log file has retained records that the master or leader has not carried forward yet. Give this broker as much space as that one'

/** An empty part counts too, because it has its seal. */
function sizeOf(parts: readonly Part[]): number {
  return parts.reduce((sum, { logBytes }) => sum + (logBytes || 1), 0)
}
