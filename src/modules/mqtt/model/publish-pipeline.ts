import { nameOfLoginKey } from '../../../auth/identity.ts'
import { MqError } from '../../../base/errors.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { Broadcasts } from './broadcasts.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import type { Routing } from './delivery/router.ts'
import { ENTRY_BYTES } from './state/retained-table.ts'
import type { Subscriptions } from './subscriptions.ts'
import type { PublishResult } from './types/client.ts'
import { PUBLISH_LIMITS } from './types/limits.ts'
import { hasMoreLevels, isValidName, matches } from './types/names.ts'
import { hasRetain, packDeliveryFlags, type Qos, qosOf } from './types/options.ts'
import type { ClientIdentity } from './types/permit.ts'
import type { Sender } from './types/protocol-bridge.ts'

/** After this many message copies in one turn, publishers wait for the next turn. */
const COPIES_PER_TURN = 32_768

const NO_CLIENT: ClientIdentity = { clientId: '', user: '', address: '' }

type Refusal = Exclude<PublishResult, 'accepted' | 'noSubscribers'>

export interface MessageTail {
  readonly filter: string
  /** Called for each matching message, which is valid only during the call. */
  readonly visit: (message: QueueMessage, note: number) => void
}

interface PublishPipelineParts extends DeliveryParts {
  readonly broadcasts: Broadcasts
  readonly subscriptions: Subscriptions
}

/** The entry point for new MQTT messages. It checks each one, stores it if retained, and routes it. */
export class PublishPipeline {
  readonly tails = new Set<MessageTail>()
  /** The flags from bridging the last message to other protocols. They decide whether its ack waits for a sync. */
  outcome = 0
  readonly #parts: PublishPipelineParts
  #copiesLeft = COPIES_PER_TURN
  #isRefillScheduled = false

  constructor(parts: PublishPipelineParts) {
    this.#parts = parts
  }

  /** Whether this turn's budget of message copies for subscribers is used up. */
  get isBusy(): boolean {
    return this.#copiesLeft <= 0
  }

  /** Whether a client must wait with its next message. */
  mustWait(clientId: string): boolean {
    return this.isBusy || this.#parts.broadcasts.mayHaveQueuedFrom(clientId)
  }

  /** Charges this turn's budget for work that costs as much as this many copies. */
  charge(copies: number): void {
    this.#copiesLeft -= copies
    if (this.#copiesLeft > COPIES_PER_TURN * (7 / 8) || this.#isRefillScheduled) return
    this.#isRefillScheduled = true
    this.#parts.clock.endOfTurn(this.#refillBudget)
  }

  /** Why a client may not publish to an MQTT topic name, or undefined if it may. */
  refusal(name: string, { permit }: Sender): Refusal | undefined {
    if (!isValidName(name)) return 'invalid'
    if (hasMoreLevels(name, this.#parts.setup.limits.levelsMax)) return 'overLimit'
    return permit.mayPublish(name) ? undefined : 'denied'
  }

  /** Publishes a message from a client or a tool, or a will. Throws like `SessionClient.publish`. */
  publish(message: QueueMessage, note: number, sender: Sender): PublishResult {
    const { subscriptions, totals } = this.#parts
    const { bodyBytes, key } = message
    const isKept = hasRetain(note) && bodyBytes > 0
    const refusal = this.refusal(key, sender) ?? (isKept ? this.#retainedRefusal(key, sender) : undefined)
    if (refusal) return this.refuse(refusal, sender)
    subscriptions.beforeMessage(key)
    const crossed = this.#passToBridge(message, qosOf(note), sender)
    if (crossed === 'denied') return this.refuse(crossed, sender)
    const isRouted = this.#routeAndRetain(message, note, sender.clientId, crossed)
    totals.received++
    totals.receivedBytes += bodyBytes
    return isRouted || crossed ? 'accepted' : 'noSubscribers'
  }

  /** Routes a message from another protocol, for `Sessions.deliver`. */
  deliver(message: QueueMessage, qos: Qos, isLiteral: boolean): boolean {
    if (!isValidName(message.key)) return false
    return this.#route(message, qos, { from: undefined, shelf: undefined, isLiteral, isChecked: true })
  }

  /** For `Sessions.deliverRetained`. At a limit, the subscribers still get the message. */
  deliverRetained(message: QueueMessage, qos: Qos): void {
    const { setup, subscriptions } = this.#parts
    const { bodyBytes, key } = message
    const isOverLimit =
      hasMoreLevels(key, setup.limits.levelsMax) ||
      (bodyBytes > 0 && this.#retainedRefusal(key, NO_CLIENT) !== undefined)
    if (isOverLimit) this.refuse('overLimit', NO_CLIENT)
    subscriptions.beforeMessage(key)
    this.#routeAndRetain(message, packDeliveryFlags(qos, !isOverLimit, 0), undefined, true)
  }

  /** Publishes and retains one of the broker's own values, for `Sessions.announce`. */
  announce(message: QueueMessage): void {
    this.#parts.retained.announce(message)
    this.#route(message, packDeliveryFlags(0, true, 0), {
      from: undefined,
      shelf: undefined,
      isLiteral: true,
      isChecked: false,
    })
  }

  /** @param from the publisher's client id; undefined for the record of a log topic */
  #routeAndRetain(
    message: QueueMessage,
    note: number,
    from: string | undefined,
    isChecked: boolean,
  ): boolean {
    const { retained } = this.#parts
    const shelf = hasRetain(note) && message.bodyBytes > 0 ? retained.retainedQueue : undefined
    const isRouted = this.#route(message, note, { from, shelf, isLiteral: from === undefined, isChecked })
    if (shelf) retained.put(message, qosOf(note))
    else if (hasRetain(note)) retained.delete(message.key)
    return isRouted
  }

  #route(message: QueueMessage, note: number, routing: Routing): boolean {
    const count = this.#parts.broadcasts.route(message, note, routing)
    // Only a fan-out counts against the turn's budget, because the transport already limits the messages per turn.
    if (count > 1) this.charge(count)
    if (this.tails.size > 0)
      for (const { filter, visit } of this.tails) if (matches(filter, message.key)) visit(message, note)
    return count > 0
  }

  #passToBridge(message: QueueMessage, qos: Qos, sender: Sender): boolean | 'denied' {
    try {
      this.outcome = this.#parts.setup.bridge?.onPublish(message, qos, sender) ?? 0
      return this.outcome !== 0
    } catch (error) {
      if (error instanceof MqError && error.kind === 'noPermission') return 'denied'
      throw error
    }
  }

  #retainedRefusal(name: string, { user }: ClientIdentity): Refusal | undefined {
    const { hasMemory, retained, setup } = this.#parts
    if (retained.tree.get(name)) return undefined
    const hasRoom =
      retained.count < setup.limits.retainedMax &&
      hasMemory('retained', ENTRY_BYTES + name.length, { user: nameOfLoginKey(user) })
    return hasRoom ? undefined : 'overLimit'
  }

  /** Counts a refused publish, and logs it if a limit is the cause. */
  refuse(refusal: Refusal, { clientId }: ClientIdentity): Refusal {
    const { clock, log, totals } = this.#parts
    totals.refused[refusal]++
    if (refusal !== 'overLimit') return refusal
    totals.lastLimitMs = clock.nowMs()
    log.warn({ clientId }, `refused a message that exceeds ${PUBLISH_LIMITS}`)
    return refusal
  }

  readonly #refillBudget = (): void => {
    this.#isRefillScheduled = false
    this.#copiesLeft = COPIES_PER_TURN
  }
}
