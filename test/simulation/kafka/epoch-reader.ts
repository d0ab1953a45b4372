import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { OffsetForLeaderEpoch } from '#ternmq/modules/kafka/gateway/fetch/leader-epochs.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { fetchedBatches, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { firstCodeOf } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { Reader } from './consuming.ts'
import { KafkaLink } from './kafka-link.ts'
import { type KafkaStage, type Program, watched } from './kafka-stage.ts'

const topic = 'in'

/** Reads `in` without a group, and checks its position at each new leader epoch, as Kafka's clients do. */
export function following(stage: KafkaStage): Program {
  return watched(stage, async (machine) => {
    const link = new KafkaLink(stage, machine)
    const reader = new EpochReader(stage, link)
    stage.ledger.followed.clear()
    for (let isValid = false; !machine.isStopped; await link.pause(300))
      isValid = await (isValid ? reader.read() : reader.validate())
  })
}

/** Both methods return whether the leader has accepted the epoch. */
class EpochReader {
  readonly #stage: KafkaStage
  readonly #link: KafkaLink
  #currentLeaderEpoch = -1
  #position = { offset: 0, leaderEpoch: -1 }

  constructor(stage: KafkaStage, link: KafkaLink) {
    this.#stage = stage
    this.#link = link
  }

  async validate(): Promise<boolean> {
    const { topics } = await this.#link.get(Metadata, { topics: [{ name: topic }] }, firstCodeOf)
    const currentLeaderEpoch = topics[0]?.partitions[0]?.leaderEpoch ?? -1
    if (currentLeaderEpoch < Math.max(this.#currentLeaderEpoch, 0)) return false
    this.#currentLeaderEpoch = currentLeaderEpoch
    const { leaderEpoch, offset } = this.#position
    if (leaderEpoch < 0) return true
    const request = { topics: [{ topic, partitions: [{ partition: 0, currentLeaderEpoch, leaderEpoch }] }] }
    const end = (await this.#link.get(OffsetForLeaderEpoch, request, firstCodeOf)).topics[0]?.partitions[0]
    if (end?.errorCode !== ErrorCode.NONE) return false
    if (end.endOffset >= offset) return true
    this.#stage.tally.add('truncation detected')
    this.#position = { offset: end.endOffset, leaderEpoch: end.leaderEpoch }
    return true
  }

  async read(): Promise<boolean> {
    const wanted = { currentLeaderEpoch: this.#currentLeaderEpoch, fetchOffset: this.#position.offset }
    const partitions = [{ ...wanted, partition: 0, partitionMaxBytes: 100_000 }]
    const request = { minBytes: 1, maxWaitMs: 1000, topics: [{ topic, partitions }] }
    const [partition] = partitionsOf(await this.#link.get(Fetch, request, firstCodeOf))
    if (partition?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) await this.#skipDeleted()
    if (partition?.errorCode !== ErrorCode.NONE) return false
    for (const { leaderEpoch, nextOffset, records } of fetchedBatches(partition)) {
      for (const { value } of records) this.#stage.ledger.followed.add(String(value))
      this.#position = { offset: nextOffset, leaderEpoch }
    }
    return true
  }

  /** It never goes back here, which would hide a missed truncation. */
  async #skipDeleted(): Promise<void> {
    const reader = new Reader(this.#link, topic)
    await reader.seekToEarliest()
    const [offset = 0] = reader.offsets
    if (offset > this.#position.offset) this.#position = { offset, leaderEpoch: -1 }
  }
}
