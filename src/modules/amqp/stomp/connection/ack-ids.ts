import { SetTable } from '../../../../base/set-table.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { entryBytes } from './parts.ts'

/** Clients of each version return such an id unchanged. */
const PLAIN_ID = /^[\w.:@/+=-]{1,200}$/

interface Entry<Holder> {
  readonly id: string
  readonly tag: number
  readonly holder: Holder
}

/** The unacknowledged messages of a connection. Before 1.2, ACK names a message by its `message-id`. */
export class AckIds<Holder> {
  readonly #peer: PeerConnection
  readonly #byId = new Map<string, Entry<Holder>>()
  readonly #byTag = new Map<number, Entry<Holder>>()
  /** Those with an id per delivery. Many applications use the message id instead. */
  readonly #byMessage = new SetTable<string, Entry<Holder>>()

  constructor(peer: PeerConnection) {
    this.#peer = peer
  }

  /**
   * @param isPerDelivery whether a redelivery gets another id, so that a late ACK cannot name it
   * @returns otherwise the message id, if that is usable and unique
   */
  add(messageId: string, tag: number, holder: Holder, isPerDelivery: boolean): string {
    const plain = PLAIN_ID.test(messageId) ? messageId : ''
    // a copy, because a slice would keep the whole head in memory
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

  /** @param isMeant whether the frame can be for a holder */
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
