import { createHash } from 'node:crypto'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { isRetryTopic, RETRY_TOPIC_PREFIX } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'

/** No topic has this in its name. */
const SEPARATOR = '++'

/** Longer marks are hashed, because the store looks for a folder with the name of each mark. */
const MARK_LENGTH_MAX = 127

/** A topic, the pull retries of a group, or a group's retries of one topic. */
export interface MarkScope {
  readonly group?: string | undefined
  readonly topic?: string | undefined
}

/**
 * Decides which pending messages have lost their owner. A mark is the end of the log at a deletion, and a record below
 * its owner's mark is obsolete. Ask before each copy, which would lift the record above the mark. A missing topic is no
 * deletion. All state is in the store, so each part can have its own instance.
 */
export class DeletionMarks {
  readonly #marks: ReadonlyMap<string, number>

  constructor(store: Pick<MessageStore, 'deletions'>) {
    this.#marks = store.deletions.all
  }

  get isEmpty(): boolean {
    return this.#marks.size === 0
  }

  /** Log offset below which the records of a scope are obsolete; 0 if none is. A pair ends with its topic too. */
  obsoleteBefore({ group, topic }: MarkScope): number {
    if (this.isEmpty) return 0
    return Math.max(
      topic === undefined ? 0 : this.ofTopic(topic),
      group === undefined ? 0 : this.ofGroup(group, topic),
    )
  }

  /** No record from this log offset on is obsolete. */
  highest(): number {
    let highest = 0
    for (const mark of this.#marks.values()) highest = Math.max(highest, mark)
    return highest
  }

  ofTopic(topic: string): number {
    return this.#marks.get(topic) ?? 0
  }

  /**
   * Like `ofTopic`, for messages on their way there. A retry topic has none: it can have been deleted for another owner
   * of its name, or only because it was empty.
   */
  ofDestination(topic: string): number {
    return this.isEmpty || isRetryTopic(topic) ? 0 : this.ofTopic(topic)
  }

  /** The mark of a group's pull retries, or that of a pair without the mark of its topic. */
  ofGroup(group: string, topic?: string): number {
    return this.#marks.get(markNameOf(group, topic)) ?? 0
  }

  /** See `popMarkNameOf`. */
  ofPops(group: string, topic: string): number {
    return this.isEmpty ? 0 : (this.#marks.get(popMarkNameOf(group, topic)) ?? 0)
  }

  /** For a timer, a delayed message or a half message. */
  isWaitingObsolete(physicalOffset: number, properties: PropertyScan): boolean {
    if (this.isEmpty) return false
    const topic = properties.optionalText(PropertyName.REAL_TOPIC) ?? ''
    return isRetryTopic(topic)
      ? this.isPullRetryObsolete(topic.slice(RETRY_TOPIC_PREFIX.length), physicalOffset, properties)
      : physicalOffset < this.ofTopic(topic)
  }

  /** For a record in `%RETRY%<group>`, or on its way there. */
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

/** The name under which the store keeps the mark of a group, as if it were a deleted topic. */
export function markNameOf(group: string, topic = ''): string {
  const name = `${RETRY_TOPIC_PREFIX}${group}${SEPARATOR}${topic}`
  if (name.length <= MARK_LENGTH_MAX) return name
  return `${RETRY_TOPIC_PREFIX}${SEPARATOR}${createHash('sha256').update(name).digest('hex')}`
}

/** Like `markNameOf`, for a mark that ends only the check points and acknowledgements of pops, and no retries. */
export function popMarkNameOf(group: string, topic: string): string {
  return markNameOf(group, `${topic}${SEPARATOR}pops`)
}

export function isMarkName(name: string): boolean {
  return isRetryTopic(name) && name.includes(SEPARATOR)
}
