import { WorkSlices } from '../../../../base/work-slices.ts'
import type { GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { ConsumeQueue, QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { TimeSearch } from '../fetch/time-search.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { SharePartition } from './share-partition.ts'

/** The partitions of all share groups at this broker. */
export class SharePartitions {
  readonly #parts: GatewayParts
  /** The loaded partitions by queue id. They are dropped with a deleted group or topic. */
  readonly #loaded = new WeakMap<GroupTopicState, Map<number, SharePartition>>()
  /** The `startCount` of each group and topic at the last sync to disk. */
  readonly #storedStarts = new WeakMap<GroupTopicState, number>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
  }

  /** Returns a share group's state in a queue. Undefined if the group has no offset there. */
  find(group: string, queue: ConsumeQueue): SharePartition | undefined {
    const { queueId, topic } = queue
    const offsets = this.#parts.broker.offsets.find(group, topic)
    const start = offsets?.get(queueId)
    if (!offsets || start === undefined) return undefined
    const loaded = this.#loaded.get(offsets) ?? new Map<number, SharePartition>()
    const known = loaded.get(queueId)
    if (known?.isCurrent) return known
    // Clamp an offset beyond the end now, because a new leader corrects such offsets only in the background.
    if (start > queue.nextOffset) offsets.commit(queueId, queue.maxOffset)
    const partition = new SharePartition(this.#parts, offsets, queue, offsets.get(queueId) ?? start)
    partition.isStored = offsets.startCount === (this.#storedStarts.get(offsets) ?? 0)
    this.#loaded.set(offsets, loaded.set(queueId, partition))
    return partition
  }

  /**
   * Initializes a share group's start offset in a queue, by `share.auto.offset.reset`.
   * @throws the disk's error
   */
  async begin(group: string, view: QueueView, isWanted: () => boolean): Promise<void> {
    const { broker, state } = this.#parts
    const { queue } = view
    const start = await this.#startOf(group, view, isWanted)
    if (!isWanted() || this.find(group, queue)) return
    state.shareStates.forget(group, queue)
    broker.offsets.of(group, queue.topic).commit(queue.queueId, start)
  }

  /** Syncs the tables. @returns whether a group's current offsets reached the disk in time */
  async store(group: string, withinMs: number): Promise<boolean> {
    const { broker } = this.#parts
    const states = broker.offsets.topicsOf(group).map((topic) => broker.offsets.of(group, topic))
    const counts = new Map(states.map((each) => [each, each.startCount]))
    const partitions = states.flatMap((each) => [...(this.#loaded.get(each)?.values() ?? [])])
    if (!(await broker.lifecycle.syncAllTables(withinMs))) return false
    for (const [state, count] of counts) this.#storedStarts.set(state, count)
    for (const each of partitions) each.isStored = true
    return true
  }

  async #startOf(group: string, view: QueueView, isWanted: () => boolean): Promise<number> {
    const { broker } = this.#parts
    const { clock } = broker.host
    const { shareStart } = groupSettingsOf(this.#parts, group)
    const { queue } = view
    const end = queue.maxOffset
    if (typeof shareStart !== 'number') return shareStart === 'earliest' ? view.start : end
    const search = new TimeSearch(broker, queue, { slices: new WorkSlices(clock, 4096), isWanted })
    return (await search.firstSince(clock.nowMs() - shareStart, end))?.offset ?? end
  }
}
