import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { type TRANSACTION_INFO, TRANSACTION_STEPS, XA_ID } from '../codec/commands.ts'
import { malformed, type Reader } from '../codec/reader.ts'
import type { ValueOf } from '../codec/shape.ts'
import { ID_TYPES } from '../codec/type-codes.ts'
import type { ReplyToken } from './replies.ts'

/** Reads a transaction id and returns its number. XA transactions are refused. */
export function readTransactionId(reader: Reader): number | undefined {
  const type = reader.type()
  if (type === 0) return undefined
  if (type === XA_ID.type) throw noXa()
  if (type !== ID_TYPES.transaction) throw malformed(`a transaction id has the type ${type}`)
  const id = reader.long()
  if (reader.has(ID_TYPES.connection)) reader.skipString()
  return id
}

/** The open transactions of a connection. */
export class Transactions {
  readonly #client: JmsClient<ReplyToken>
  readonly #open = new Map<number, Transaction>()

  constructor(client: JmsClient<ReplyToken>) {
    this.#client = client
  }

  get(id: number | undefined): Transaction | undefined {
    return id === undefined ? undefined : this.#require(id)
  }

  handle({ step, transactionId }: ValueOf<typeof TRANSACTION_INFO>, token: ReplyToken | undefined): void {
    const client = this.#client
    const id = transactionId.local?.value
    if (id === undefined) throw noXa()
    if (step === TRANSACTION_STEPS.commit) {
      this.#commit(id, token)
      return
    }
    const known = this.#open.get(id)
    if (step === TRANSACTION_STEPS.begin) this.#open.set(id, known ?? client.begin(true))
    else if (step !== TRANSACTION_STEPS.rollBack) throw noXa()
    else if (known && this.#open.delete(id)) client.rollBack(known)
    client.confirm(token)
  }

  #commit(id: number, token: ReplyToken | undefined): void {
    const transaction = this.#require(id)
    const producers = new Set(transaction.sendings.map(({ producer }) => producer))
    this.#open.delete(id)
    this.#client.commit(transaction, token)
    // Drop the closed producers' deduplication state, because a client never replays after sending its commit.
    for (const producer of producers) if (producer) this.#client.forgetProducer(producer)
  }

  #require(id: number): Transaction {
    const transaction = this.#open.get(id)
    if (!transaction) throw new Refusal('rolledBack', `the transaction ${id} is not open on this connection`)
    return transaction
  }
}

function noXa(): Refusal {
  return new Refusal('unsupported', 'XA transactions are not supported; use a transacted session')
}
