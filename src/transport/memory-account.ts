import type { Buffers } from '../base/buffers.ts'
import { Charge, type MemoryKind } from '../base/heap-budget.ts'
import { type Claim, type MemoryBudget, type MemoryHolder, SMALL_ITEM_BYTES } from './memory-budget.ts'

/** What an account needs of its connection. */
export interface AccountOwner {
  movedBytes(): number
  waitsForPeer(): boolean
  /** Called when a claim is granted after a wait. */
  wake(): void
  /** Must close the account. */
  evict(): void
}

/** Counts the memory of one connection in the budget of the process. */
export class MemoryAccount implements MemoryHolder {
  heldBytes = 0
  /** Memory for a request that arrives in parts. */
  readonly request: Room
  /** Memory for the next response. */
  readonly response: Room
  readonly budget: MemoryBudget
  readonly #owner: AccountOwner
  #charges: Map<MemoryKind, Charge> | undefined
  #isClosed = false

  constructor(budget: MemoryBudget, owner: AccountOwner) {
    this.budget = budget
    this.#owner = owner
    this.request = new Room(this, owner)
    this.response = new Room(this, owner)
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

  /** Counts memory that was taken, or with a negative number, freed. */
  count(bytes: number): void {
    if (this.#isClosed) return
    this.heldBytes += bytes
    this.budget.count(bytes)
  }

  chargeOf(kind: MemoryKind): Charge {
    this.#charges ??= new Map()
    const known = this.#charges.get(kind)
    if (known) return known
    const charge = new Charge(this.budget.heap, kind)
    this.#charges.set(kind, charge)
    if (this.#isClosed) charge.close()
    return charge
  }

  /** Nothing is counted from now on. */
  close(): void {
    for (const charge of this.#charges?.values() ?? []) charge.close()
    this.count(-this.heldBytes)
    this.#isClosed = true
    this.request.leave()
    this.response.leave()
    this.budget.remove(this)
  }
}

/** The claim of a connection for one request or response at a time. */
class Room {
  readonly #account: MemoryAccount
  readonly #owner: AccountOwner
  #claim: Claim | undefined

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

  /** Whether this much memory may be taken now. If not, the owner is called when it may. */
  admits(bytes: number): boolean {
    if (bytes <= SMALL_ITEM_BYTES) return true
    this.#claim ??= this.#account.budget.claim(this.#account, bytes, () => this.#owner.wake())
    return this.#claim.isGranted
  }

  /** Called when the memory is free again, or no longer wanted. */
  leave(): void {
    const claim = this.#claim
    this.#claim = undefined
    if (claim) this.#account.budget.release(claim)
  }
}

/** Buffers that are counted in an account. */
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

/** Memory for the input of a connection. */
export class InputMemory extends CountedBuffers {
  readonly #room: Room

  constructor(source: Buffers, account: MemoryAccount) {
    super(source, account)
    this.#room = account.request
  }

  /** Whether a request of this size may be stored. If not, reading pauses until it may. */
  admits(bytes: number): boolean {
    return this.#room.admits(bytes)
  }

  /** Called when the request that was admitted is handled. */
  handled(): void {
    this.#room.leave()
  }
}
