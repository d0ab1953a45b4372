import type { Timer } from '../../../base/host.ts'
import { SMALL_ITEM_BYTES } from '../../../transport/memory-budget.ts'
import { CLIENT_ONLY } from '../channel/channel.ts'
import type { Session, Window } from '../channel/session.ts'

/** Far below the limit at which reading pauses, so that a slow consumer can still acknowledge and publish. */
const UNSENT_BYTES_MAX = 256 * 1024

/** A quota may be raised in the meantime. */
const QUOTA_PAUSE_MS_MAX = 1000

type Owner = Pick<Session, 'parts' | 'peer' | 'permit'> & { resumeConsumers(): void }

/** Stops the deliveries of a connection while its socket is full, memory is scarce, or its quota is used up. */
export class SendWindow implements Window {
  readonly #owner: Owner
  #state: 'open' | 'waiting' | 'closed' = 'open'
  /** Whether the budget has admitted the next message after a wait. */
  #hasRoom = false
  #lastGet: Promise<unknown> | undefined
  #timer: Timer | undefined

  constructor(owner: Owner) {
    this.#owner = owner
  }

  get isOpen(): boolean {
    if (this.#state !== 'open') return false
    const { parts, peer, permit } = this.#owner
    const isFull = peer.isBackedUp(UNSENT_BYTES_MAX)
    if (!isFull && parts.largestBytes <= SMALL_ITEM_BYTES && !permit.login.caller.isLimited('pull'))
      return true
    if (this.#beginsWait(isFull)) this.#state = 'waiting'
    return this.#state === 'open'
  }

  count(bodyBytes: number): void {
    const { parts, permit } = this.#owner
    if (bodyBytes > parts.largestBytes) parts.largestBytes = bodyBytes
    this.#hasRoom = false
    permit.login.caller.chargeRead(1, bodyBytes)
  }

  inTurn(get: (done: () => void) => void): Promise<void> {
    const { peer } = this.#owner
    const run = async (): Promise<void> => {
      await this.#lastGet
      if (peer.isBackedUp()) await new Promise<void>((resolve) => peer.whenWritten(resolve))
      await new Promise<void>(get)
    }
    const running = run()
    this.#lastGet = Promise.allSettled([running])
    return running
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
  }

  #beginsWait(isFull: boolean): boolean {
    const { parts, peer, permit } = this.#owner
    const waitMs = Math.min(permit.login.caller.quotaWaitMs('pull', CLIENT_ONLY), QUOTA_PAUSE_MS_MAX)
    if (isFull) peer.whenWritten(() => this.#reopen(false))
    else if (waitMs > 0) this.#timer = parts.broker.host.clock.after(waitMs, () => this.#reopen(false))
    // blocked publishers can hold all that is granted, and only consumers can release them
    else if (parts.broker.queues.refusal !== undefined) return false
    // the size of the next message is not known yet
    else return !this.#hasRoom && peer.room?.defers(parts.largestBytes, () => this.#reopen(true)) === true
    return true
  }

  #reopen(hasRoom: boolean): void {
    if (this.#state === 'closed') return
    this.#state = 'open'
    this.#hasRoom = hasRoom
    this.#owner.resumeConsumers()
  }
}
