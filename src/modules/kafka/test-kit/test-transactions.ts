import { BatchFlag } from '../../../protocol/batch/batch-layout.ts'
import type { Api } from '../gateway/codec/api.ts'
import { ErrorCode } from '../gateway/codec/error-code.ts'
import type { Draft } from '../gateway/codec/schema.ts'
import type { PartitionResponse } from '../gateway/fetch/fetch-api.ts'
import { PRODUCE } from '../gateway/produce/produce-api.ts'
import { AddOffsetsToTxn, AddPartitionsToTxn } from '../gateway/transactions/add-to-transaction.ts'
import { TxnOffsetCommit } from '../gateway/transactions/commit-offsets.ts'
import { EndTxn } from '../gateway/transactions/end-transaction.ts'
import { InitProducerId } from '../gateway/transactions/init-producer-id.ts'
import { batchOf, TEST_TIME_MS, type TestRecord } from './test-batches.ts'
import { fetchedBatches } from './test-fetches.ts'

/** Sends a request, and returns the error code that `codeOf` finds in its response. It may repeat it. */
export type Asking = <Request, Response>(
  api: Api<Request, Response>,
  request: Draft<Request>,
  codeOf: (response: Response) => number | undefined,
) => Promise<number | undefined>

/** The requests of a transactional or idempotent producer. Each returns its error code. */
export class TestProducer {
  producerId = -1
  producerEpoch = -1
  timeoutMs = 60_000
  /** The time of its next records, from which `retention.ms` counts. */
  timeMs = TEST_TIME_MS
  /** Of the last batch that was stored. */
  baseOffset = -1
  readonly transactionalId: string
  ask: Asking
  readonly #sequences = new Map<string, number>()

  /** @param transactionalId empty for an idempotent producer */
  constructor(ask: Asking, transactionalId: string) {
    this.ask = ask
    this.transactionalId = transactionalId
  }

  /** Names its present epoch, if it has one. */
  init(): Promise<number | undefined> {
    const request = {
      ...this.#fields,
      transactionalId: this.transactionalId || null,
      transactionTimeoutMs: this.timeoutMs,
    }
    return this.ask(InitProducerId, request, ({ errorCode, producerEpoch, producerId }) => {
      if (errorCode !== ErrorCode.NONE) return errorCode
      this.producerId = producerId
      this.producerEpoch = producerEpoch
      this.#sequences.clear()
      return errorCode
    })
  }

  add(name: string, partitions: readonly number[]): Promise<number | undefined> {
    return this.ask(AddPartitionsToTxn, { ...this.#fields, topics: [{ name, partitions }] }, firstCodeOf)
  }

  send(name: string, index: number, values: readonly (TestRecord | string)[]): Promise<number | undefined> {
    const { producerEpoch: epoch, producerId, transactionalId } = this
    const key = `${name} ${index}`
    const sequence = this.#sequences.get(key) ?? 0
    const isTransactional = transactionalId !== ''
    const records = batchOf(values, { baseTimeMs: this.timeMs, producerId, epoch, sequence, isTransactional })
    const request = {
      transactionalId: transactionalId || null,
      acks: -1,
      topics: [{ name, partitions: [{ index, records }] }],
    }
    return this.ask(PRODUCE, request, (response) => {
      const code = firstCodeOf(response)
      if (code === ErrorCode.NONE) this.#sequences.set(key, sequence + values.length)
      this.baseOffset = response.topics[0]?.partitions[0]?.baseOffset ?? -1
      return code
    })
  }

  addGroup(groupId: string): Promise<number | undefined> {
    return this.ask(AddOffsetsToTxn, { ...this.#fields, groupId }, ({ errorCode }) => errorCode)
  }

  /** Commits an offset in partition 0, as no member by default. */
  commitOffset(
    groupId: string,
    name: string,
    offset: number | bigint,
    more: { readonly generation?: number; readonly memberId?: string; readonly metadata?: string } = {},
  ): Promise<number | undefined> {
    const topics = [{ name, partitions: [{ partition: 0, offset, metadata: more.metadata }] }]
    return this.ask(TxnOffsetCommit, { ...this.#fields, ...more, groupId, topics }, firstCodeOf)
  }

  end(isCommit: boolean): Promise<number | undefined> {
    return this.ask(EndTxn, { ...this.#fields, isCommit }, ({ errorCode }) => errorCode)
  }

  get #fields(): { transactionalId: string; producerId: number; producerEpoch: number } {
    const { producerEpoch, producerId, transactionalId } = this
    return { transactionalId, producerId, producerEpoch }
  }
}

/** The error code of the first partition of a response. */
export function firstCodeOf(response: {
  readonly topics: readonly { readonly partitions: readonly { readonly errorCode: number }[] }[]
}): number | undefined {
  return response.topics[0]?.partitions[0]?.errorCode
}

/** Returns what a read_committed consumer passes on: as Kafka's clients, it drops aborted batches itself. */
export function committedRecords(
  partition: PartitionResponse | undefined,
): { offset: number; value: string }[] {
  let ahead = partition?.abortedTransactions ?? []
  const aborting = new Set<number>()
  return fetchedBatches(partition).flatMap(({ attributes, nextOffset, producerId, records }) => {
    for (const aborted of ahead) if (aborted.firstOffset < nextOffset) aborting.add(aborted.producerId)
    ahead = ahead.filter(({ firstOffset }) => firstOffset >= nextOffset)
    const isMarker = (attributes & BatchFlag.CONTROL) !== 0
    if (isMarker && records[0]?.key?.readInt16BE(2) === 0) aborting.delete(producerId)
    if (isMarker || ((attributes & BatchFlag.TRANSACTIONAL) !== 0 && aborting.has(producerId))) return []
    return records.map(({ offset, value }) => ({ offset, value: String(value) }))
  })
}
