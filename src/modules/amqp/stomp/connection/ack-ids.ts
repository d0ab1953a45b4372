import { MultiMap } from '../../../../base/multi-map.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { entryBytes } from './parts.ts'

/** Matches message ids that clients of every STOMP version echo unchanged. */
const PLAIN_ID = /^[\w.:@/+=-]{1,200}$/

interface Entry<Holder> {
  readonly id: string
  readonly tag: number
  readonly holder: Holder
}

/** Maps the ids in ACK frames to a connection's unacknowledged messages. Before 1.2, the id is the `message-id`. */
export class AckIds<Holder> {
  readonly #peer: PeerConnection
  readonly #byId = new Map<string, Entry<Holder>>()
  readonly #byTag = new Map<number, Entry<Holder>>()
  /** Entries with a per-delivery ack id, by message id, because many applications ack with the message id instead. */
  readonly #byMessage = new MultiMap<string, Entry<Holder>>()

  constructor(peer: PeerConnection) {
    this.#peer = peer
  }

  /**
   * @param isPerDelivery whether a redelivery gets a new id, so that a late ACK cannot match it
   * @returns the ack id: without `isPerDelivery`, the message id if that is safe and unique
   */
  add(messageId: string, tag: number, holder: Holder, isPerDelivery: boolean): string {
    const plain = PLAIN_ID.test(messageId) ? messageId : ''
    // Copy the id, because a substring would keep the whole head in memory.
    const id = Buffer.from(
      isPerDelivery || plain === '' || this.#byId.has(plain) ? `${plain}~${tag}` : plain,
    ).toString()
    const entry = { id, tag, holder }
    this.#byId.set(id, entry)
    this.#byTag.set(tag, entry)
    if (isPerDelivery && plain !== '') this.#byMessage.add(messageIdIn(id), entry)
    this.#peer.chargeOf('deliveries').count(entryBytes(id))
    return id
  }

  /** Finds a message by ack id or message id. @param isMeant whether the ACK can be for this subscription */
  find(id: string, isMeant: (holder: Holder) => boolean): Entry<Holder> | undefined {
    const exact = this.#byId.get(id)
    if (exact) return isMeant(exact.holder) ? exact : undefined
    const [first, ...others] = this.#byMessage.of(id).filter(({ holder }) => isMeant(holder))
    if (others.some(({ holder }) => holder !== first?.holder))
      throw new Refusal('invalid', 'several subscriptions have that message; use its header ack as the id')
    return first
  }

  holderOf(tag: number): Holder | undefined {
    return this.#byTag.get(tag)?.holder
  }

  delete(tag: number): void {
    const entry = this.#byTag.get(tag)
    if (!entry) return
    this.#byTag.delete(tag)
    this.#byId.delete(entry.id)
    this.#byMessage.delete(messageIdIn(entry.id), entry)
    this.#peer.chargeOf('deliveries').count(-entryBytes(entry.id))
  }
}

function messageIdIn(id: string): string {
  return id.split('~', 1).join()
}
