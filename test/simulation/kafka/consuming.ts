import assert from 'node:assert/strict'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Fetch, type PartitionResponse } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { ListOffsets, SpecialTimestamp } from '#ternmq/modules/kafka/gateway/fetch/list-offsets-api.ts'
import { fetchedBatches, fetchedRecords, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { committedRecords } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import type { Content, Read } from './kafka-ledger.ts'
import { KafkaLink, worstCodeOf } from './kafka-link.ts'
import { type KafkaStage, type Program, type TopicName, watched } from './kafka-stage.ts'

/** Reads the partitions of a topic as a read_committed consumer. */
export class Reader {
  readonly offsets: number[]
  /** Of the last responses. */
  readonly partitions: PartitionResponse[] = []
  readonly #link: KafkaLink
  readonly #topic: TopicName

  constructor(link: KafkaLink, topic: TopicName) {
    this.#link = link
    this.#topic = topic
    this.offsets = Array.from({ length: link.partitionCountOf(topic) }, () => 0)
  }

  /** A partition begins above 0 if a power loss has taken its first records. */
  async seekToEarliest(): Promise<void> {
    for (const list of await this.#link.partitionsByLeader(this.#topic)) {
      const partitions = list.map((partition) => ({ partition, timestamp: SpecialTimestamp.EARLIEST }))
      const { topics } = await this.#link.get(
        ListOffsets,
        { topics: [{ topic: this.#topic, partitions }] },
        (each) => worstCodeOf(each.topics[0]?.partitions ?? []),
      )
      for (const { offset, partition } of topics[0]?.partitions ?? []) this.offsets[partition] = offset
    }
  }

  /** @returns undefined if an offset is beyond the end of its partition */
  async next(maxWaitMs: number): Promise<Content | undefined> {
    const lists = await this.#link.partitionsByLeader(this.#topic)
    for (const list of lists) await this.#fetch(list, Math.ceil(maxWaitMs / lists.length))
    if (this.partitions.some(({ errorCode }) => errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)) return undefined
    return this.partitions.map((partition, index) => {
      this.offsets[index] = fetchedBatches(partition).at(-1)?.nextOffset ?? (this.offsets[index] as number)
      return committedRecords(partition)
    })
  }

  async #fetch(list: readonly number[], maxWaitMs: number): Promise<void> {
    const partitions = list.map((partition) => ({
      partition,
      fetchOffset: this.offsets[partition] ?? 0,
      partitionMaxBytes: 1500,
    }))
    const request = {
      minBytes: 1,
      isolationLevel: 1,
      maxWaitMs,
      topics: [{ topic: this.#topic, partitions }],
    }
    const response = await this.#link.get(Fetch, request, (each) =>
      worstCodeOf([each, ...partitionsOf(each)]),
    )
    for (const each of partitionsOf(response)) this.partitions[each.partition] = each
  }
}

/** Follows `out` while transactions are open. */
export function observing(stage: KafkaStage): Program {
  return watched(stage, async (machine) => {
    const link = new KafkaLink(stage, machine)
    const reader = new Reader(link, 'out')
    for (; !machine.isStopped; await link.pause(300)) {
      const content = await reader.next(1000)
      if (!content) return
      for (const [partition, reads] of content.entries())
        for (const read of reads) stage.ledger.saw(partition, read)
    }
  })
}

/** Consumes `out` with RocketMQ's protocol. */
export function consumingAsRocketmq(stage: KafkaStage): Program {
  return (client) =>
    client
      .consumer({ group: 'others', topic: 'out', from: 'earliest', pullSuspendMs: 5000 })
      .run(({ text }) => {
        try {
          stage.ledger.checkVisible(text)
          stage.ledger.delivered.add(text)
        } catch (error) {
          stage.failure ??= error
        }
      })
}

/** Reads a topic that has no open transaction. @param isDense whether each offset must have a record or a marker */
export async function readAll(link: KafkaLink, topic: TopicName, isDense: boolean): Promise<Content> {
  const reader = new Reader(link, topic)
  const all: Read[][] = reader.offsets.map(() => [])
  const counts = reader.offsets.map(() => 0)
  if (!isDense) await reader.seekToEarliest()
  do {
    const content = await reader.next(0)
    assert.ok(content, `${topic} is not readable from its start`)
    for (const [index, partition] of reader.partitions.entries()) {
      all[index]?.push(...(content[index] ?? []))
      counts[index] = (counts[index] ?? 0) + fetchedRecords(partition).length
      assert.equal(partition.lastStableOffset, partition.highWatermark, `I23: the stable end of ${topic}`)
    }
  } while (reader.partitions.some(({ highWatermark }, index) => (reader.offsets[index] ?? 0) < highWatermark))
  if (isDense) assert.deepEqual(counts, reader.offsets, `I2: records and markers of ${topic}`)
  return all
}
