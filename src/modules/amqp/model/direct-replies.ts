import type { Random } from '../../../base/host.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'

/** The pseudo-queue from which a client consumes direct replies, and which it names in `reply-to`. */
export const REPLY_QUEUE = 'amq.rabbitmq.reply-to'

const PREFIX = `${REPLY_QUEUE}.`

export function isDirectReplyKey(key: string): boolean {
  return key.length > PREFIX.length && key.startsWith(PREFIX)
}

interface Requester {
  readonly host: string
  deliver(message: QueueMessage): void
}

/** Direct reply-to: replies go straight to the channel of the requester, at most once, and are never stored. */
export class DirectReplies {
  readonly #requesters = new Map<string, Requester>()
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  /** Registers a requester. @returns the routing key for its replies */
  add(requester: Requester): string {
    const address = PREFIX + this.#random.bytes(18).toString('base64url')
    this.#requesters.set(address, requester)
    return address
  }

  remove(address: string): void {
    this.#requesters.delete(address)
  }

  find(host: string, address: string): Requester | undefined {
    const requester = this.#requesters.get(address)
    return requester?.host === host ? requester : undefined
  }

  /**
   * Delivers a direct reply. @returns whether it is one. As in RabbitMQ, it counts as routed even without a requester
   */
  route(host: string, message: QueueMessage): boolean {
    if (message.exchange !== '') return false
    if (message.moreKeys.length === 0) return this.#send(host, message.key, message)
    return (
      [...new Set([message.key, ...message.moreKeys])].filter((key) => this.#send(host, key, message))
        .length > 0
    )
  }

  #send(host: string, key: string, message: QueueMessage): boolean {
    if (!isDirectReplyKey(key)) return false
    this.find(host, key)?.deliver(message)
    return true
  }
}
