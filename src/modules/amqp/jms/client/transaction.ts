import type { Charge } from '../../../../base/heap-budget.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import type { SendWindow } from '../../../contract/send-window.ts'
import { TRANSACTION_BYTES_MAX } from '../../model/host-publisher.ts'
import { Refusal } from '../model/refusal.ts'
import type { Sending, Verdict } from '../model/requests.ts'

const SETTLEMENTS_MAX = 1_000_000
/** An estimate of the objects of a transaction, or of one of its messages. */
const ITEM_BYTES = 256

/** A message that has left its consumer for a transaction. */
interface Settlement {
  readonly holder: { takeBack(tag: number, delivery: Delivery): void }
  readonly tag: number
  readonly delivery: Delivery
  readonly verdict: Verdict
}

/** Sends and acknowledgements that wait for `JmsClient.commit`. */
export class Transaction {
  readonly sendings: Sending[] = []
  readonly settlements: Settlement[] = []
  /** Set this to make the commit fail, as a refused send does. */
  failure: Refusal | undefined
  /** Whether a rollback leaves the messages with their consumers, instead of delivering them again. */
  readonly #keepsDelivered: boolean
  readonly #charge: Charge
  readonly #window: Pick<SendWindow, 'hold'>
  #bytes = 0

  /** @throws MqError outOfMemory */
  constructor(charge: Charge, window: Pick<SendWindow, 'hold'>, keepsDelivered: boolean) {
    this.#charge = charge
    this.#window = window
    this.#keepsDelivered = keepsDelivered
    this.#take(ITEM_BYTES)
  }

  /** @param nowMs the engine's time, from which the message lives */
  add(sending: Sending, nowMs: number): void {
    checkRoom(sending, this.#bytes)
    this.#take((ITEM_BYTES + sending.message.wholeBytes) * sending.destinations.length)
    const copy = copyOf(sending)
    copy.message.storedMs = nowMs
    this.sendings.push(copy)
  }

  /** Above the limit, the message returns to its holder, and the commit will fail. */
  addSettlement(settlement: Settlement): void {
    if (this.settlements.length >= SETTLEMENTS_MAX) {
      settlement.holder.takeBack(settlement.tag, settlement.delivery)
      this.failure ??= new Refusal(
        'resource',
        `the transaction has more than ${SETTLEMENTS_MAX} acknowledgements; commit more often`,
      )
      throw this.failure
    }
    this.settlements.push(settlement)
    this.#window.hold(1)
  }

  end(isCommitted: boolean): void {
    this.#window.hold(-this.settlements.length)
    for (const { delivery, holder, tag, verdict } of this.settlements.splice(0)) {
      if (!isCommitted && this.#keepsDelivered) holder.takeBack(tag, delivery)
      else if (isCommitted) settle(delivery, verdict)
      else delivery.release(true)
    }
    this.sendings.length = 0
    this.#charge.count(-this.#bytes)
    this.#bytes = 0
  }

  #take(bytes: number): void {
    this.#charge.take(bytes)
    this.#bytes += bytes
  }
}

/** A send to several destinations is stored like a transaction, with one copy for each. */
export function checkRoom({ destinations, message }: Sending, usedBytes = 0): void {
  if (usedBytes + (destinations.length - 1) * message.wholeBytes > TRANSACTION_BYTES_MAX)
    throw new Refusal(
      'resource',
      `the transaction is larger than ${TRANSACTION_BYTES_MAX} bytes; commit more often, or send to fewer destinations`,
    )
}

export function copyOf({ destinations, isPersistent, message, producer, sequence }: Sending): Sending {
  return { message: message.copy(), destinations: [...destinations], isPersistent, producer, sequence }
}

/** @param cause the client's reason for a rejection */
export function settle(delivery: Delivery, verdict: Verdict, cause?: string): void {
  if (verdict === 'consumed') delivery.ack()
  else if (verdict === 'rejected') delivery.reject(cause)
  else if (verdict === 'returned') delivery.requeue()
  else delivery.release(false)
}
