import { ExpressionType, type SubscriptionData } from '../../../protocol/model/subscription-data.ts'

export type Filter = Pick<SubscriptionData, 'expressionType' | 'subString'>

const EARLIER_FILTERS_MAX = 5

interface EarlierFilter {
  /** The earlier filter. Undefined in the oldest entry once the history has overflowed. */
  filter: Filter | undefined
  /** By queue id: the offset up to which the group has read with this filter. */
  readonly ends: number[]
}

/** The filters with which a group has read a topic, for operators. It is not stored. */
export class FilterHistory {
  #current: Filter | undefined
  /** The earlier filters, oldest first. */
  #earlier: EarlierFilter[] | undefined

  /**
   * Records the group's current filter. Called for each pull and pop.
   * @param committed the offsets of the group, by queue id
   */
  recordFilter(filter: Filter, committed: readonly number[]): void {
    const before = this.#current
    if (filter === before) return
    this.#current = filter
    if (!before || (before.subString === filter.subString && isSql(before) === isSql(filter))) return
    this.#earlier ??= []
    this.#earlier.push({ filter: before, ends: committed.slice() })
    if (this.#earlier.length <= EARLIER_FILTERS_MAX) return
    const [, oldest] = this.#earlier as [EarlierFilter, EarlierFilter]
    oldest.filter = undefined
    this.#earlier.shift()
  }

  /** Called when the group's offset moves back. From there on, it reads with its current filter. */
  offsetRewound(queueId: number, offset: number): void {
    for (const { ends } of this.#earlier ?? []) if ((ends[queueId] ?? 0) > offset) ends[queueId] = offset
  }

  /** Returns the earlier filter with which the group read past a message. Undefined if it used the current one. */
  earlierAt(queueId: number, queueOffset: number): Filter | 'forgotten' | undefined {
    const earlier = this.#earlier?.find(({ ends }) => (ends[queueId] ?? 0) > queueOffset)
    return earlier && (earlier.filter ?? 'forgotten')
  }
}

function isSql({ expressionType }: Filter): boolean {
  return expressionType === ExpressionType.SQL92
}
