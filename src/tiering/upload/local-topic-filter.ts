import { LOCAL_TOPICS } from '../../base/release.ts'
import type { Broker } from '../../broker/broker.ts'
import { deletedLocalTopics, deletedNameOf } from '../../broker/retention/deleted-local-topics.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { ProducerMark } from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { withheldFormOf } from '../../protocol/message/withheld-record.ts'
import { hasCopies } from '../../protocol/model/copy-topics.ts'
import { isRetryTopic, poppedTopicOf, QUEUES_TOPIC } from '../../protocol/model/names.ts'
import { skipAllGaps } from '../../store/commit-log/log-gap.ts'
import { LogWalk } from '../../store/commit-log/log-walk.ts'
import { type LogBytes, lastValidRecord } from '../../store/commit-log/whole-records.ts'
import { TRACE_TOPIC } from '../../store/segments/run.ts'
import type { Snapshot } from '../format/tier-manifest.ts'
import { SharedBodies } from './shared-bodies.ts'

const ORIGIN_PROPERTIES = [PropertyName.REAL_TOPIC, PropertyName.RETRY_TOPIC, PropertyName.DLQ_ORIGIN_TOPIC]
const READ_BYTES = 256 * 1024

const [properties, mark, traced] = [new PropertyScan(), new ProducerMark(), new RecordScan()]

/**
 * Keeps messages of local-only topics out of one uploaded object, by the settings at its creation
 * (src/tiering/README.md#local-topics).
 */
export class LocalTopicFilter {
  /** The local-only topics of which this filter has found a message. */
  readonly topics = new Set<string>()
  readonly #localTopics: ReadonlySet<string>
  readonly #deletions: ReadonlyMap<string, number>
  readonly #sharedBodies: SharedBodies | undefined
  readonly #deletedLocal: ReturnType<typeof deletedLocalTopics>

  /**
   * @param from log offset of the first record. A topic that was deleted after it may have been local-only
   * @throws MqError notSupported if the group has a local-only topic but too low a feature level
   */
  constructor({ policies, store, topics }: Broker, from: number) {
    this.#localTopics = policies.localTopics()
    if (this.#localTopics.size > 0) store.features.use(LOCAL_TOPICS)
    const isUsed = store.features.state.used.includes(LOCAL_TOPICS.name)
    this.#deletions = new Map(isUsed ? [...store.deletions.all].filter(([, end]) => end > from) : [])
    this.#sharedBodies = store.queues.existing(QUEUES_TOPIC, 0) && new SharedBodies(store.confirmedEnd)
    this.#deletedLocal = deletedLocalTopics(policies)
    // Retries of a deleted local-only topic can still appear, so withhold them all unless the topic was recreated.
    for (const [topic, deletion] of this.#deletedLocal)
      if (!topics.get(topic) && (store.deletions.all.get(topic) ?? 0) <= deletion.logEnd)
        deletion.atMs = Number.POSITIVE_INFINITY
  }

  get isNeeded(): boolean {
    return this.#localTopics.size + this.#deletions.size > 0
  }

  /** Whether a record must not be uploaded: a message of a local-only topic, or a copy of one such as a retry. */
  mustWithhold(record: RecordScan): boolean {
    const { bodyAt, bodyEnd, buffer, physicalOffset, topic } = record
    if (topic === TRACE_TOPIC && record !== traced) {
      traced.readChecked(buffer, bodyAt)
      return this.mustWithhold(traced)
    }
    if (physicalOffset < (this.#deletions.get(topic) ?? 0)) return true
    const isOwn = this.#localTopics.has(topic)
    if (!isOwn && !hasCopies(topic)) return false
    properties.read(buffer, record.propertiesAt, record.propertiesEnd)
    // Upload transaction markers, because the transaction would stay open without them.
    if (bodyAt === bodyEnd && mark.read(properties) && mark.isMarker) return false
    const origins = isOwn ? [topic] : originsOf(topic)
    const origin = origins
      .map((each) => this.#policyNameFor(record, each))
      .find((each) => this.#localTopics.has(each))
    if (origin !== undefined) this.topics.add(origin)
    return origin !== undefined
  }

  /** Returns the name under which a record's topic policy is found: a special one if the topic was deleted since. */
  #policyNameFor({ bornTimestampMs, physicalOffset }: RecordScan, origin: string): string {
    const deletion = this.#deletedLocal.get(origin)
    const isOld = deletion && (physicalOffset < deletion.logEnd || bornTimestampMs <= deletion.atMs)
    return isOld ? deletedNameOf(origin) : origin
  }

  /** Replaces the filtered records in a log chunk by placeholders. Zeroes damaged parts, whose topic is unknown. */
  apply(chunk: Buffer, from: number, log: LogBytes): void {
    const end = from + chunk.length
    const placeOf = (offset: number): number => Math.min(Math.max(offset - from, 0), chunk.length)
    const gaps = skipAllGaps(end, (gap) => chunk.fill(0, placeOf(gap.from), placeOf(gap.end)))
    const first = lastValidRecord(log, from, Number.POSITIVE_INFINITY)?.at ?? log.startOf(from)
    const walk = new LogWalk(log, first, gaps, READ_BYTES)
    const isShared = (record: RecordScan): boolean => this.#sharedBodies?.has(record, log) ?? false
    while (walk.end < end && walk.next()) {
      const at = walk.record.physicalOffset
      if (walk.end > from && at < end && this.mustWithhold(walk.record) && !isShared(walk.record))
        withheldFormOf(walk.record).copy(chunk, placeOf(at), Math.max(from - at, 0))
    }
    chunk.fill(0, placeOf(walk.end))
  }
}

/** Returns the topics from which the scanned record may have been copied, such as the original topic of a retry. */
function originsOf(topic: string): string[] {
  const named = ORIGIN_PROPERTIES.map((name) => properties.optionalText(name) ?? '')
  const group = properties.optionalText(PropertyName.TERN_RETRY_GROUP)
  const popped = [topic, ...named].filter(isRetryTopic).flatMap((retry) => {
    if (group !== undefined) return poppedTopicOf(group, retry)
    if (properties.find(PropertyName.FIRST_POP_TIME) < 0) return []
    // Older releases did not store the consumer group, so try each separator as the end of its name.
    return Array.from(retry.matchAll(/[_+]/g), ({ index }) => retry.slice(index + 1))
  })
  return [...named, ...popped]
}

/** Whether an object omits a topic that is no longer local-only, and so should be uploaded again. */
export function omitsUploadableTopic({ policies }: Broker, withheld: readonly string[]): boolean {
  return withheld.some((topic) => !policies.of(topic).isLocal)
}

/** Call it before a snapshot. Its callback forgets deleted local-only topics with no messages left to withhold. */
export function prepareDeletedTopicCleanup(broker: Broker): (snapshot: Snapshot) => void {
  const { policies, scope } = broker
  const before = deletedLocalTopics(policies)
  return ({ log, withheld = [] }) => {
    if (before.size === 0 || scope.isClosed || omitsUploadableTopic(broker, withheld)) return
    for (const [topic, { atMs, logEnd }] of deletedLocalTopics(policies)) {
      const isMet = withheld.includes(topic) || withheld.includes(deletedNameOf(topic))
      if (!isMet && logEnd <= log.end && before.get(topic)?.atMs === atMs)
        policies.delete(deletedNameOf(topic))
    }
  }
}
