import type { ConnectionCharge } from '../../../../base/heap-budget.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { RouteFinder } from '../../model/route-finder.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
import { TRANSACTION_BYTES_MAX } from '../../model/vhost-publisher.ts'

/** The estimated object overhead of a buffered message or method. */
export const BUFFERED_ITEM_BYTES = 256

export interface Publication {
  readonly message: QueueMessage
  readonly isMandatory: boolean
}

/** The publishes that wait for `tx.commit`. Uncommitted acknowledgements are in `Unacked`. */
export class Transaction {
  publications: { readonly isMandatory: boolean; readonly route: RouteFinder }[] = []
  readonly #charge: ConnectionCharge
  #bytes = 0

  constructor(peer: PeerConnection) {
    this.#charge = peer.chargeOf('transactions')
  }

  /** Buffers a routed message. @throws HostError if the transaction is too large; MqError outOfMemory */
  add(route: RouteFinder, isMandatory: boolean): void {
    if (this.#bytes > TRANSACTION_BYTES_MAX)
      throw invalidRequest(`transaction is larger than ${TRANSACTION_BYTES_MAX} bytes; commit more often`)
    let bytes = 0
    for (const { claims, message, queues, streams } of [route, ...route.replies])
      bytes +=
        memoryBytesOf(message) + BUFFERED_ITEM_BYTES + 8 * (queues.length + streams.length + claims.length)
    this.#charge.reserve(bytes)
    this.publications.push({ isMandatory, route })
    this.#bytes += bytes
  }

  clear(): void {
    this.#charge.count(-this.#bytes)
    this.publications = []
    this.#bytes = 0
  }
}

export function memoryBytesOf({ bodyBytes, exchange, headAt, headEnd, key, moreKeys }: QueueMessage): number {
  const namesBytes = moreKeys.reduce((sum, each) => sum + 24 + each.length, exchange.length + key.length)
  return BUFFERED_ITEM_BYTES + namesBytes + headEnd - headAt + bodyBytes
}
