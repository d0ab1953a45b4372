import type { ConnectionCharge } from '../../../../base/heap-budget.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import type { SendWindow } from '../../../contract/send-window.ts'
import { TRANSACTION_BYTES_MAX } from '../../model/vhost-publisher.ts'
import { Refusal } from '../model/refusal.ts'
import type { SendRequest, Verdict } from '../model/requests.ts'

const SETTLEMENTS_MAX = 1_000_000
/** The estimated object overhead of a transaction, or of one of its messages. */
const ITEM_BYTES = 256

/** An acknowledgement or rejection that waits for the commit. */
interface Settlement {
  readonly holder: { restoreUnacked(tag: number, delivery: Delivery): void }
  readonly tag: number
  readonly delivery: Delivery
  readonly verdict: Verdict
}

/** Sends and acknowledgements that wait for `JmsClient.commit`. */
export class Transaction {
  readonly sendings: SendRequest[] = []
  readonly settlements: Settlement[] = []
  /** Set this to make the commit fail, for example after a refused send. */
  failure: Refusal | undefined
  /** Whether a rollback leaves the messages with their consumers, instead of delivering them again. */
  readonly #keepsDelivered: boolean
  readonly #charge: ConnectionCharge
  readonly #window: Pick<SendWindow, 'countUnacked'>
  #bytes = 0

  /** Charges the memory budget. @throws MqError outOfMemory */
  constructor(charge: ConnectionCharge, window: Pick<SendWindow, 'countUnacked'>, keepsDelivered: boolean) {
    this.#charge = charge
    this.#window = window
    this.#keepsDelivered = keepsDelivered
    this.#chargeMemory(ITEM_BYTES)
  }

  /** Buffers a send. @param nowMs the queue engine's time, from which the TTL counts */
  add(sending: SendRequest, nowMs: number): void {
    checkTransactionSize(sending, this.#bytes)
    this.#chargeMemory((ITEM_BYTES + sending.message.wholeBytes) * sending.destinations.length)
    const copy = copyOf(sending)
    copy.message.storedMs = nowMs
    this.sendings.push(copy)
  }

  /** Buffers an acknowledgement. Above the limit, the message stays unacknowledged and the commit will fail. */
  addSettlement(settlement: Settlement): void {
    if (this.settlements.length >= SETTLEMENTS_MAX) {
      settlement.holder.restoreUnacked(settlement.tag, settlement.delivery)
      this.failure ??= new Refusal(
        'resource',
        `the transaction has more than ${SETTLEMENTS_MAX} acknowledgements; commit more often`,
      )
      throw this.failure
    }
    this.settlements.push(settlement)
    this.#window.countUnacked(1)
  }

  end(isCommitted: boolean): void {
    this.#window.countUnacked(-this.settlements.length)
    for (const { delivery, holder, tag, verdict } of this.settlements.splice(0)) {
      if (!isCommitted && this.#keepsDelivered) holder.restoreUnacked(tag, delivery)
      else if (isCommitted) settle(delivery, verdict)
      else delivery.release(true)
    }
    this.sendings.length = 0
    this.#charge.count(-this.#bytes)
    this.#bytes = 0
  }

  #chargeMemory(bytes: number): void {
    this.#charge.reserve(bytes)
    this.#bytes += bytes
  }
}

/** Checks the transaction size limit. A send to several destinations counts too, with one copy for each. */
export function checkTransactionSize({ destinations, message }: SendRequest, usedBytes = 0): void {
  if (usedBytes + (destinations.length - 1) * message.wholeBytes > TRANSACTION_BYTES_MAX)
    throw new Refusal(
      'resource',
      `the transaction is larger than ${TRANSACTION_BYTES_MAX} bytes; commit more often, or send to fewer destinations`,
    )
}

export function copyOf({
  destinations,
  isPersistent,
  message,
  producer,
  sequence,
}: SendRequest): SendRequest {
  return { message: message.copy(), destinations: [...destinations], isPersistent, producer, sequence }
}

/** Acks, requeues or rejects a delivery. @param cause the client's reason for a rejection */
export function settle(delivery: Delivery, verdict: Verdict, cause?: string): void {
  if (verdict === 'consumed') delivery.ack()
  else if (verdict === 'rejected') delivery.reject(cause)
  else if (verdict === 'returned') delivery.requeue()
  else delivery.release(false)
}
