import { createHash } from 'node:crypto'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { isRetryTopic, RETRY_TOPIC_PREFIX } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'

/** Separates group and topic in a deletion mark's name. No topic name contains it. */
const SEPARATOR = '++'

/** Longer deletion mark names are hashed, because the store also uses each as a folder name. */
const MARK_LENGTH_MAX = 127

/** What a deletion mark applies to: a topic, a group's pull retries, or a group's retries of one topic. */
export interface MarkScope {
  readonly group?: string | undefined
  readonly topic?: string | undefined
}

/**
 * Decides which pending messages belong to a deleted topic or group. A mark is the log's end at the deletion, and
 * records below it are obsolete. Check before copying a record, as the copy would be above the mark. A topic that is
 * merely missing has no mark. All state is in the store, so each component can have its own instance.
 */
export class DeletionMarks {
  readonly #marks: ReadonlyMap<string, number>

  constructor(store: Pick<MessageStore, 'deletions'>) {
    this.#marks = store.deletions.all
  }

  get isEmpty(): boolean {
    return this.#marks.size === 0
  }

  /** Log offset below which a scope's records are obsolete; 0 if none is. A topic's mark covers its retries too. */
  obsoleteBefore({ group, topic }: MarkScope): number {
    if (this.isEmpty) return 0
    return Math.max(
      topic === undefined ? 0 : this.ofTopic(topic),
      group === undefined ? 0 : this.ofGroup(group, topic),
    )
  }

  /** The highest deletion mark. No record from this log offset on is obsolete. */
  highest(): number {
    let highest = 0
    for (const mark of this.#marks.values()) highest = Math.max(highest, mark)
    return highest
  }

  ofTopic(topic: string): number {
    return this.#marks.get(topic) ?? 0
  }

  /**
   * The deletion mark of the topic to which waiting messages go. Returns 0 for a retry topic, which can have been
   * deleted for another group that shares its name, or only because it was empty.
   */
  ofDestination(topic: string): number {
    return this.isEmpty || isRetryTopic(topic) ? 0 : this.ofTopic(topic)
  }

  /** The deletion mark of a group's pull retries, or of its retries of one topic. The topic's own mark is ignored. */
  ofGroup(group: string, topic?: string): number {
    return this.#marks.get(markNameOf(group, topic)) ?? 0
  }

  /** The log offset below which a group's pop check points and acks for a topic are obsolete. */
  ofPops(group: string, topic: string): number {
    return this.isEmpty ? 0 : (this.#marks.get(popMarkNameOf(group, topic)) ?? 0)
  }

  /** Whether the destination of a timer, delayed or half message was deleted after the message was stored. */
  isWaitingObsolete(physicalOffset: number, properties: PropertyScan): boolean {
    if (this.isEmpty) return false
    const topic = properties.optionalText(PropertyName.REAL_TOPIC) ?? ''
    return isRetryTopic(topic)
      ? this.isPullRetryObsolete(topic.slice(RETRY_TOPIC_PREFIX.length), physicalOffset, properties)
      : physicalOffset < this.ofTopic(topic)
  }

  /** Whether a deletion has made a record obsolete that is in `%RETRY%<group>` or waits to be delivered there. */
  isPullRetryObsolete(group: string, physicalOffset: number, properties: PropertyScan): boolean {
    if (this.isEmpty) return false
    if (physicalOffset < this.ofGroup(group)) return true
    const topic = properties.optionalText(PropertyName.RETRY_TOPIC)
    if (!topic) return false
    if (physicalOffset < this.ofGroup(group, topic)) return true
    return (
      physicalOffset < this.ofTopic(topic) &&
      !isRetryTopic(topic) &&
      properties.find(PropertyName.TERN_RETRY_DETACHED) < 0
    )
  }
}

/** The name under which the store keeps a consumer group's deletion mark, as if it were a deleted topic. */
export function markNameOf(group: string, topic = ''): string {
  const name = `${RETRY_TOPIC_PREFIX}${group}${SEPARATOR}${topic}`
  if (name.length <= MARK_LENGTH_MAX) return name
  return `${RETRY_TOPIC_PREFIX}${SEPARATOR}${createHash('sha256').update(name).digest('hex')}`
}

/** Like `markNameOf`, for a mark that invalidates only pop check points and acks, but no retries. */
export function popMarkNameOf(group: string, topic: string): string {
  return markNameOf(group, `${topic}${SEPARATOR}pops`)
}

export function isMarkName(name: string): boolean {
  return isRetryTopic(name) && name.includes(SEPARATOR)
}
