import { MqError, messageOf } from '../../../base/errors.ts'
import type { Clock, Logger, Random } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { StepRunner, Steps } from '../../../base/steps.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { KeyCursor } from '../../../protocol/batch/key-cursor.ts'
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
import { CarryJob, type CarryJobParts, type CarryPlan } from './carry-job.ts'
import type { CarriedPart } from './retained-format.ts'
import type { RetainedRecords } from './retained-records.ts'

/** How long file deletion waits for records to be carried forward. The carrying then continues in the background. */
const WAIT_MS_MAX = 2000

/** Pause after a failed attempt to carry records forward. It doubles with each further failure. */
const RETRY_MS_MIN = 5000
const RETRY_MS_MAX = 600_000

/** How often a carry job checks again while the store is busy. */
const POLL_MS = 100

/** A carried part younger than this is rewritten only if that frees enough space. */
const REWRITE_AGE_MS_MIN = 3_600_000

/** A carried part is complete at this fraction of a log file, unless its topic is compacted. */
const PART_LOG_FILE_RATIO = 1 / 4

/** Maximum number of offsets that one job adds to a compacted part. Each takes one bit of memory. */
const OFFSETS_MAX = 2 ** 28

interface CarryForwardParts {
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

/** Which queues still need old log files. */
interface LogNeeds {
  /** The queues that need files which are about to be deleted, each with its first log offset. */
  readonly due: Map<ConsumeQueue, number>
  /** The lowest log offset that a queue still needs, and that queue's topic. */
  at: number
  topic: string
  /** Total size of all carried parts. */
  keptBytes: number
}

/**
 * Below feature level 5, copies records that must be kept to the log's end before their files are deleted. Until then
 * it blocks the deletion, even on a full disk. Replicas only block it, and replicate the copies.
 */
export class CarryForward implements BrokerFeature {
  readonly #parts: CarryForwardParts
  readonly #steps: StepRunner
  #job: CarryJobParts | undefined
  #isActive = false
  #running: Promise<void> | undefined
  #wake: () => void = () => undefined
  #retryMs = 0
  #pausedUntilMs = 0

  constructor(parts: CarryForwardParts) {
    this.#parts = parts
    this.#steps = parts.scope.runner()
  }

  get #jobParts(): CarryJobParts {
    const parts = this.#parts
    this.#job ??= {
      ...parts,
      blocks: parts.retained.blocks,
      walk: new KeyCursor(),
      slices: new WorkSlices(parts.clock),
      keyMemoryBytes: keyMemoryOf(parts.memoryBytes),
      until: (isDone) => this.#until(isDone),
      wake: () => this.#wake(),
    }
    return this.#job
  }

  /** Called when the broker may append to its log. */
  start(): void {
    this.#isActive = true
  }

  *watchedTopics(load: (table: StoredTable) => Steps): Steps<string[]> {
    const { table } = this.#parts.policies
    yield* load(table)
    return [...table.all.keys(), RETAINED_TOPIC]
  }

  /** Copies needed records before `minOffset` to the log's end. Returns the first log offset that is still needed. */
  async waitingFrom(minOffset: number, isForced: boolean): Promise<number> {
    const { clock, log, policies, store } = this.#parts
    if (policies.table.all.size === 0 || minOffset <= store.log.minOffset) return minOffset
    let survey = await this.#findLogNeeds(minOffset)
    if (survey.due.size > 0 && this.#isActive && clock.monoMs() >= this.#pausedUntilMs) {
      this.#running ??= this.#run(survey, minOffset, isForced).finally(() => {
        this.#running = undefined
      })
      await this.#parts.scope.sleep(WAIT_MS_MAX, this.#running)
      survey = await this.#findLogNeeds(minOffset)
    }
    const { at, keptBytes, topic } = survey
    if (this.#parts.scope.isClosed) return 0
    if (isForced && !this.#running && at < store.log.minOffset + store.log.files.fileBytes)
      log.error({ topic, keptBytes }, this.#isActive ? DISK_FULL_TEXT : REPLICA_DISK_FULL_TEXT)
    // Sync first, so that a power loss cannot lose the new copies after the old ones are deleted.
    if (keptBytes > 0 && at > store.log.minOffset) await store.log.datasync()
    return at
  }

  /** Finds the queues that need the log before `minOffset`. After a stop, it reports all files as needed. */
  async #findLogNeeds(minOffset: number): Promise<LogNeeds> {
    try {
      return await this.#steps.run(this.#logNeedsSteps(minOffset))
    } catch (error) {
      if (!this.#parts.scope.isClosed) throw error
      return { due: new Map(), at: 0, topic: '', keptBytes: 0 }
    }
  }

  *#logNeedsSteps(minOffset: number): Steps<LogNeeds> {
    const { retained, policies } = this.#parts
    const survey: LogNeeds = { due: new Map(), at: minOffset, topic: '', keptBytes: 0 }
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

  /** The first offset of a queue that is neither carried nor deleted. */
  #firstUncarriedOffset(queue: ConsumeQueue): number {
    const { retained, views } = this.#parts
    return Math.max(
      retained.partsOf(queue).at(-1)?.end ?? 0,
      views.of(queue, 'topic').start,
      queue.localStart,
    )
  }

  /** The first log offset that a queue still needs. */
  #neededFrom(queue: ConsumeQueue): number {
    const { retained, policies, store } = this.#parts
    const offset = this.#firstUncarriedOffset(queue)
    const isNeeded = offset < queue.maxOffset && retained.mustOutliveLogFiles(policies.of(queue.topic))
    const at = isNeeded
      ? (queue.entrySync(offset)?.physicalOffset ?? store.log.minOffset)
      : Number.POSITIVE_INFINITY
    return retained.partsOf(queue).reduce((lowest, { logAt }) => Math.min(lowest, logAt), at)
  }

  /** Frees the log files one by one, so that the first can be deleted even if the disk has no space for the rest. */
  async #run({ due, keptBytes }: LogNeeds, minOffset: number, isForced: boolean): Promise<void> {
    const { clock, log, store } = this.#parts
    const { fileBytes } = store.log.files
    // Copy kept records again only if the log has more new bytes than kept ones. This bounds the write amplification.
    const otherBytes = store.log.end - store.log.minOffset - keptBytes
    const isWorthIt = otherBytes >= fileBytes + (isForced ? keptBytes / 4 : keptBytes)
    const mayCarry = ({ parts }: CarryPlan): boolean =>
      isWorthIt ||
      parts.every(({ sealedMs }) => !isForced && store.time.ageMs(sealedMs) >= REWRITE_AGE_MS_MIN)
    let topic = ''
    try {
      for (let end = store.log.minOffset + fileBytes; end <= minOffset; end += fileBytes) {
        for (const [queue, at] of due) {
          topic = queue.topic
          if (at < end && !(await this.#carryQueue(queue, end, mayCarry))) return
        }
      }
      this.#retryMs = 0
    } catch (error) {
      if (this.#parts.scope.isClosed || store.retentionRules?.canSort) return
      this.#retryMs = Math.min(Math.max(2 * this.#retryMs, RETRY_MS_MIN), RETRY_MS_MAX)
      this.#pausedUntilMs = clock.monoMs() + this.#retryMs
      log.warn(
        { topic, error: messageOf(error), retryMs: this.#retryMs },
        'could not carry retained records forward; their log files stay',
      )
    }
  }

  /** Carries a queue's records forward. @returns whether the queue no longer needs the log before `end` */
  async #carryQueue(
    queue: ConsumeQueue,
    end: number,
    mayCarry: (carry: CarryPlan) => boolean,
  ): Promise<boolean> {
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

  /** Chooses the records for the next carried part. @returns undefined if an open transaction blocks them */
  #plan(queue: ConsumeQueue, logEnd: number): CarryPlan | undefined {
    const { retained, policies, store, views } = this.#parts
    const policy = policies.of(queue.topic)
    const { stableEnd, start } = views.of(queue, 'topic')
    const [all, uncovered] = [retained.partsOf(queue), this.#firstUncarriedOffset(queue)]
    const bytesMax = policy.isCompacted
      ? Number.POSITIVE_INFINITY
      : store.log.files.fileBytes * PART_LOG_FILE_RATIO
    const expiring = all.find(({ logAt }) => logAt < logEnd)
    // Extend a small last part, so that a queue with little traffic has only one part.
    const growing = all.slice(-1).filter(({ logBytes }) => logBytes < bytesMax)
    const carry = { queue, policy, bytesMax }
    if (
      expiring &&
      !policy.isCompacted &&
      !(growing.includes(expiring) && retained.mustOutliveLogFiles(policy))
    ) {
      const { end, from } = expiring
      return { ...carry, parts: [expiring], from: Math.max(from, start), queueFrom: end, end }
    }
    const parts = policy.isCompacted ? all : growing
    const end = Math.max(uncovered, Math.min(stableEnd, uncovered + OFFSETS_MAX))
    if (!expiring && end === uncovered) return undefined
    return { ...carry, parts, from: Math.max(parts[0]?.from ?? uncovered, start), queueFrom: uncovered, end }
  }

  /** Waits until `isDone` returns true. It polls, because a deposed leader never learns the outcome of its appends. */
  async #until(isDone: () => boolean): Promise<void> {
    for (;;) {
      if (this.#parts.scope.isClosed) throw shuttingDown()
      if (this.#parts.store.retentionRules?.canSort)
        throw new MqError('busy', 'segments have replaced carrying')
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

const DISK_FULL_TEXT =
  'the disk is nearly full, but the oldest log file has records that a topic must keep. Add space, or delete records or topics'

const REPLICA_DISK_FULL_TEXT =
  'the disk is nearly full, but the oldest log file has retained records that the master or leader has not carried forward yet. Give this broker as much space as that one'

/** Total size of carried parts. An empty part counts as one byte, because its seal record is in the log. */
function sizeOf(parts: readonly CarriedPart[]): number {
  return parts.reduce((sum, { logBytes }) => sum + (logBytes || 1), 0)
}
