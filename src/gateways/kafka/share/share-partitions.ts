import { WorkSlices } from '../../../base/work-slices.ts'
import type { GroupTopicState } from '../../../broker/offsets/consumer-offsets.ts'
import type { ConsumeQueue, QueueView } from '../../../broker/view/queue-view.ts'
import { TimeIndex } from '../fetch/time-index.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { SharePartition } from './share-partition.ts'

const SYNC_MS_MAX = 5000

/** The partitions of all share groups at this broker. */
export class SharePartitions {
  readonly #parts: GatewayParts
  /** By queue id. A deleted group or topic takes them with it. */
  readonly #loaded = new WeakMap<GroupTopicState, Map<number, SharePartition>>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
  }

  /** Undefined if the group has no offset in the queue. */
  find(group: string, queue: ConsumeQueue): SharePartition | undefined {
    const { queueId, topic } = queue
    const offsets = this.#parts.broker.offsets.find(group, topic)
    const start = offsets?.get(queueId)
    if (!offsets || start === undefined) return undefined
    const loaded = this.#loaded.get(offsets) ?? new Map<number, SharePartition>()
    const known = loaded.get(queueId)
    if (known?.isCurrent) return known
    // a new leader corrects offsets beyond the end in the background
    if (start > queue.nextOffset) offsets.commit(queueId, queue.maxOffset)
    const partition = new SharePartition(this.#parts, offsets, queue, offsets.get(queueId) ?? start)
    this.#loaded.set(offsets, loaded.set(queueId, partition))
    return partition
  }

  /**
   * Gives a group its first offset in a queue, by `share.auto.offset.reset`.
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

  /** Tries to store first offsets. */
  async sync(partitions: readonly SharePartition[]): Promise<void> {
    if (partitions.every(({ isStored }) => isStored)) return
    if (await this.#parts.broker.syncAllTables(SYNC_MS_MAX))
      for (const each of partitions) each.isStored = true
  }

  async #startOf(group: string, view: QueueView, isWanted: () => boolean): Promise<number> {
    const { host, policies, views } = this.#parts.broker
    const { shareStart } = groupSettingsOf(this.#parts, group)
    const { queue } = view
    const end = queue.maxOffset
    if (typeof shareStart !== 'number') return shareStart === 'earliest' ? view.start : end
    const index = new TimeIndex(
      views.ranges,
      views.of(queue, 'topic', 'uncommitted'),
      policies.of(queue.topic),
    )
    const search = { slices: new WorkSlices(host.clock, 4096), isWanted }
    return (await index.firstSince(host.clock.nowMs() - shareStart, end, search))?.offset ?? end
  }
}
