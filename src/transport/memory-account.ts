import type { Buffers } from '../base/buffers.ts'
import { ConnectionCharge, type MemoryKind } from '../base/heap-budget.ts'
import { type MemoryBudget, type MemoryClaim, type MemoryHolder, SMALL_ITEM_BYTES } from './memory-budget.ts'

/** The connection, as its memory account sees it. */
export interface AccountOwner {
  movedBytes(): number
  waitsForPeer(): boolean
  /** Called when a memory claim is granted after a wait. */
  wake(): void
  /** Closes the connection to free its memory. It must close the account. */
  evict(): void
}

/** Counts one connection's memory in the process's memory budget. */
export class MemoryAccount implements MemoryHolder {
  heldBytes = 0
  /** The reservation for a request that arrives in parts. */
  readonly request: MemoryReservation
  /** The reservation for the next response. */
  readonly response: MemoryReservation
  readonly budget: MemoryBudget
  readonly #owner: AccountOwner
  #charges: Map<MemoryKind, ConnectionCharge> | undefined
  #isClosed = false

  constructor(budget: MemoryBudget, owner: AccountOwner) {
    this.budget = budget
    this.#owner = owner
    this.request = new MemoryReservation(this, owner)
    this.response = new MemoryReservation(this, owner)
    budget.add(this)
  }

  get grantedBytes(): number {
    return this.request.grantedBytes + this.response.grantedBytes
  }

  get movedBytes(): number {
    return this.#owner.movedBytes()
  }

  get waitsForPeer(): boolean {
    return this.#owner.waitsForPeer()
  }

  evict(): void {
    this.#owner.evict()
  }

  /** Counts memory that was allocated. A negative number counts memory that was freed. */
  count(bytes: number): void {
    if (this.#isClosed) return
    this.heldBytes += bytes
    this.budget.count(bytes)
  }

  chargeOf(kind: MemoryKind): ConnectionCharge {
    this.#charges ??= new Map()
    const known = this.#charges.get(kind)
    if (known) return known
    const charge = new ConnectionCharge(this.budget.heap, kind)
    this.#charges.set(kind, charge)
    if (this.#isClosed) charge.close()
    return charge
  }

  /** Releases all of the account's memory. Nothing is counted afterwards. */
  close(): void {
    for (const charge of this.#charges?.values() ?? []) charge.close()
    this.count(-this.heldBytes)
    this.#isClosed = true
    this.request.releaseClaim()
    this.response.releaseClaim()
    this.budget.remove(this)
  }
}

/** A connection's memory claim for one large request or response at a time. */
class MemoryReservation {
  readonly #account: MemoryAccount
  readonly #owner: AccountOwner
  #claim: MemoryClaim | undefined

  constructor(account: MemoryAccount, owner: AccountOwner) {
    this.#account = account
    this.#owner = owner
  }

  get isWaiting(): boolean {
    return this.#claim?.isGranted === false
  }

  get grantedBytes(): number {
    return this.#claim?.isGranted ? this.#claim.bytes : 0
  }

  /** Whether this much memory may be used now. If not, the owner is woken when it may. */
  admits(bytes: number): boolean {
    if (bytes <= SMALL_ITEM_BYTES) return true
    this.#claim ??= this.#account.budget.claim(this.#account, bytes, () => this.#owner.wake())
    return this.#claim.isGranted
  }

  /** Releases the claim, when the memory is free again or no longer needed. */
  releaseClaim(): void {
    const claim = this.#claim
    this.#claim = undefined
    if (claim) this.#account.budget.release(claim)
  }
}

/** A buffer source that counts its buffers in a memory account. */
export class CountedBuffers implements Buffers {
  readonly #source: Buffers
  readonly #account: MemoryAccount

  constructor(source: Buffers, account: MemoryAccount) {
    this.#source = source
    this.#account = account
  }

  take(bytes: number): Buffer {
    const buffer = this.#source.take(bytes)
    this.#account.count(buffer.length)
    return buffer
  }

  release(buffer: Buffer): void {
    this.#account.count(-buffer.length)
    this.#source.release(buffer)
  }
}

/** The input buffers of a connection, with the memory reservation for its current request. */
export class InputMemory extends CountedBuffers {
  readonly #reservation: MemoryReservation

  constructor(source: Buffers, account: MemoryAccount) {
    super(source, account)
    this.#reservation = account.request
  }

  /** Whether a request of this size may be buffered now. If not, reading pauses until it may. */
  admits(bytes: number): boolean {
    return this.#reservation.admits(bytes)
  }

  /** Releases the reservation, when the admitted request has been handled. */
  handled(): void {
    this.#reservation.releaseClaim()
  }
}
