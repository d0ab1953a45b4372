import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/** An open Kafka transaction in one queue. */
export interface OpenKafkaTransaction {
  readonly topic: string
  readonly queueId: number
  /** Offset of the transaction's first record. Consumers with read_committed stop here. */
  readonly offset: number
  /** End of the queue. */
  readonly maxOffset: number
  /** Store time of the transaction's first record. `ageMs` is that record's age. */
  readonly storedMs: number
  readonly ageMs: number
  /** The producer's transactional id. The response for a single topic omits it, and `timeoutMs` too. */
  readonly transactionalId: string | undefined
  readonly timeoutMs: number | undefined
}

/** The response to TERN_LIST_KAFKA_TRANSACTIONS. */
export interface KafkaTransactionList {
  readonly entries: readonly OpenKafkaTransaction[]
  /** Whether the broker is still loading producer state after its start, so that entries may be missing. */
  readonly isLoading: boolean
}

export function encodeKafkaTransactions({ entries, isLoading }: KafkaTransactionList): Buffer {
  return fastJsonBytes({ entries: entries.map((entry) => ({ ...entry })), isLoading })
}

/** @throws MqError badBody */
export function decodeKafkaTransactions(body: Buffer): KafkaTransactionList {
  const fields = JsonFields.ofBody(body, 'Kafka transactions')
  const entries = fields.objects('entries', (each) => ({
    topic: each.text('topic'),
    queueId: each.integer('queueId'),
    offset: each.integer('offset'),
    maxOffset: each.integer('maxOffset'),
    storedMs: each.integer('storedMs'),
    ageMs: each.integer('ageMs'),
    transactionalId: each.optionalText('transactionalId'),
    timeoutMs: each.optionalInteger('timeoutMs'),
  }))
  return { entries, isLoading: fields.flag('isLoading') }
}
