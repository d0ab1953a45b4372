import type { Caller } from '../../access/caller.ts'
import { type ConnectionCharge, DELIVERY_BYTES } from '../../base/heap-budget.ts'
import type { Timer } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import { SMALL_ITEM_BYTES } from '../../transport/memory-budget.ts'
import type { PeerConnection } from '../../transport/peer-connection.ts'

/** The quota scopes for virtual-host queues: only the client's own quota applies, no topic or group quota. */
export const CLIENT_QUOTA_ONLY = [{}] as const

/** Deliveries pause at this many unsent bytes. Reading pauses much later, so acks and publishes still work. */
const UNSENT_BYTES_MAX = 256 * 1024

/** Longest pause before a recheck: a quota may have been raised, or other connections may have freed memory. */
const PAUSE_MS_MAX = 1000

export interface WindowOwner {
  /** `largestBytes` is the largest body among the gateway's recent deliveries; the gateway lets it decay. */
  readonly parts: { readonly broker: Broker; largestBytes: number }
  readonly peer: PeerConnection
  readonly caller: Caller
  resumeConsumers(): void
}

/** Backpressure: pauses a connection's deliveries while its socket is full, memory is low, or its quota is spent. */
export class SendWindow {
  protected readonly owner: WindowOwner
  /** The window's state. `holding`: paused because unacknowledged messages take all the memory allowed. */
  #state: 'open' | 'waiting' | 'holding' | 'closed' = 'open'
  #unackedCharge: ConnectionCharge | undefined
  /** Whether the memory budget has admitted the next message after a wait. */
  #isMemoryGranted = false
  #timer: Timer | undefined

  constructor(owner: WindowOwner) {
    this.owner = owner
  }

  get isOpen(): boolean {
    if (this.#state !== 'open') return false
    const { caller, parts, peer } = this.owner
    if (this.#unackedCharge?.hasRoom === false) {
      this.#state = 'holding'
      this.#timer = parts.broker.host.clock.after(PAUSE_MS_MAX, () => this.#reopen(false))
      return false
    }
    const isFull = peer.isBackedUp(UNSENT_BYTES_MAX)
    if (!isFull && parts.largestBytes <= SMALL_ITEM_BYTES && !caller.hasQuota('pull')) return true
    if (this.#waitIfNeeded(isFull)) this.#state = 'waiting'
    return this.#state === 'open'
  }

  count(bodyBytes: number): void {
    const { caller, parts } = this.owner
    if (bodyBytes > parts.largestBytes) parts.largestBytes = bodyBytes
    this.#isMemoryGranted = false
    caller.chargeRead(1, bodyBytes)
  }

  /** Counts the memory of unacknowledged deliveries. A negative `count` releases acknowledged ones. */
  countUnacked(count: number): void {
    const { parts, peer } = this.owner
    this.#unackedCharge ??= peer.chargeOf('deliveries')
    this.#unackedCharge.count(count * DELIVERY_BYTES)
    if (count > 0 || this.#state !== 'holding') return
    this.#state = 'waiting'
    this.#timer?.cancel()
    parts.broker.addWork(() => this.#reopen(false))
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
  }

  #waitIfNeeded(isFull: boolean): boolean {
    const { caller, parts, peer } = this.owner
    const waitMs = Math.min(caller.quotaWaitMs('pull', CLIENT_QUOTA_ONLY), PAUSE_MS_MAX)
    if (isFull) peer.whenWritten(() => this.#reopen(false))
    else if (waitMs > 0) this.#timer = parts.broker.host.clock.after(waitMs, () => this.#reopen(false))
    // Do not wait for memory: blocked publishers can hold all of it, and only consumers can unblock them.
    else if (parts.broker.queues.isBlocked) return false
    // The next message's size is unknown, so assume the largest recent one.
    else
      return (
        !this.#isMemoryGranted && peer.room?.defers(parts.largestBytes, () => this.#reopen(true)) === true
      )
    return true
  }

  #reopen(hasRoom: boolean): void {
    if (this.#state === 'closed') return
    this.#state = 'open'
    this.#isMemoryGranted = hasRoom
    this.owner.resumeConsumers()
  }
}
