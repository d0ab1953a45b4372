import type { Caller } from '../../access/caller.ts'
import { type Charge, DELIVERY_BYTES } from '../../base/heap-budget.ts'
import type { Timer } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import { SMALL_ITEM_BYTES } from '../../transport/memory-budget.ts'
import type { PeerConnection } from '../../transport/peer-connection.ts'

/** Quotas of topics and groups do not apply to queues. */
export const CLIENT_ONLY = [{}] as const

/** Far below the limit at which reading pauses, so that a slow consumer can still acknowledge and publish. */
const UNSENT_BYTES_MAX = 256 * 1024

/** A quota may be raised in the meantime, and other connections may free memory. */
const PAUSE_MS_MAX = 1000

export interface WindowOwner {
  /** `largestBytes` is the largest body of the recent deliveries of a gateway, which lets it decay. */
  readonly parts: { readonly broker: Broker; largestBytes: number }
  readonly peer: PeerConnection
  readonly caller: Caller
  resumeConsumers(): void
}

/** Stops the deliveries of a connection while its socket is full, memory is scarce, or its quota is used up. */
export class SendWindow {
  protected readonly owner: WindowOwner
  /** `holding`: the connection has as many unacknowledged messages as the memory allows. */
  #state: 'open' | 'waiting' | 'holding' | 'closed' = 'open'
  #held: Charge | undefined
  /** Whether the budget has admitted the next message after a wait. */
  #hasRoom = false
  #timer: Timer | undefined

  constructor(owner: WindowOwner) {
    this.owner = owner
  }

  get isOpen(): boolean {
    if (this.#state !== 'open') return false
    const { caller, parts, peer } = this.owner
    if (this.#held?.hasRoom === false) {
      this.#state = 'holding'
      this.#timer = parts.broker.host.clock.after(PAUSE_MS_MAX, () => this.#reopen(false))
      return false
    }
    const isFull = peer.isBackedUp(UNSENT_BYTES_MAX)
    if (!isFull && parts.largestBytes <= SMALL_ITEM_BYTES && !caller.isLimited('pull')) return true
    if (this.#beginsWait(isFull)) this.#state = 'waiting'
    return this.#state === 'open'
  }

  count(bodyBytes: number): void {
    const { caller, parts } = this.owner
    if (bodyBytes > parts.largestBytes) parts.largestBytes = bodyBytes
    this.#hasRoom = false
    caller.chargeRead(1, bodyBytes)
  }

  /** Counts deliveries that wait for their acknowledgements, or with a negative number, have got them. */
  hold(count: number): void {
    const { parts, peer } = this.owner
    this.#held ??= peer.chargeOf('deliveries')
    this.#held.count(count * DELIVERY_BYTES)
    if (count > 0 || this.#state !== 'holding') return
    this.#state = 'waiting'
    this.#timer?.cancel()
    parts.broker.addWork(() => this.#reopen(false))
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
  }

  #beginsWait(isFull: boolean): boolean {
    const { caller, parts, peer } = this.owner
    const waitMs = Math.min(caller.quotaWaitMs('pull', CLIENT_ONLY), PAUSE_MS_MAX)
    if (isFull) peer.whenWritten(() => this.#reopen(false))
    else if (waitMs > 0) this.#timer = parts.broker.host.clock.after(waitMs, () => this.#reopen(false))
    // blocked publishers can hold all that is granted, and only consumers can release them
    else if (parts.broker.queues.isBlocked) return false
    // the size of the next message is not known yet
    else return !this.#hasRoom && peer.room?.defers(parts.largestBytes, () => this.#reopen(true)) === true
    return true
  }

  #reopen(hasRoom: boolean): void {
    if (this.#state === 'closed') return
    this.#state = 'open'
    this.#hasRoom = hasRoom
    this.owner.resumeConsumers()
  }
}
