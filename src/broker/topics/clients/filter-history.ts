import { ExpressionType, type SubscriptionData } from '../../../protocol/model/subscription-data.ts'

export type Filter = Pick<SubscriptionData, 'expressionType' | 'subString'>

const ENTRIES_MAX = 5

interface Earlier {
  /** Undefined in the oldest entry once there were too many. */
  filter: Filter | undefined
  /** Offset up to which the group has read with it, by queue id. */
  readonly ends: number[]
}

/** The filters with which a group has read a topic, for operators. It is not stored. */
export class FilterHistory {
  #present: Filter | undefined
  /** Oldest first. */
  #earlier: Earlier[] | undefined

  /**
   * Called for each pull and pop.
   * @param committed the offsets of the group, by queue id
   */
  note(filter: Filter, committed: readonly number[]): void {
    const before = this.#present
    if (filter === before) return
    this.#present = filter
    if (!before || (before.subString === filter.subString && isSql(before) === isSql(filter))) return
    this.#earlier ??= []
    this.#earlier.push({ filter: before, ends: committed.slice() })
    if (this.#earlier.length <= ENTRIES_MAX) return
    const [, oldest] = this.#earlier as [Earlier, Earlier]
    oldest.filter = undefined
    this.#earlier.shift()
  }

  /** Called when the group goes back in a queue. It reads the messages from there on with its present filter. */
  wentBack(queueId: number, offset: number): void {
    for (const { ends } of this.#earlier ?? []) if ((ends[queueId] ?? 0) > offset) ends[queueId] = offset
  }

  /** Returns the filter with which the group has passed a message. Undefined if that is its present one. */
  earlierAt(queueId: number, queueOffset: number): Filter | 'forgotten' | undefined {
    const earlier = this.#earlier?.find(({ ends }) => (ends[queueId] ?? 0) > queueOffset)
    return earlier && (earlier.filter ?? 'forgotten')
  }
}

function isSql({ expressionType }: Filter): boolean {
  return expressionType === ExpressionType.SQL92
}
