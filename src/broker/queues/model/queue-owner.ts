import type { Queue } from './queue.ts'
import type { QueueMessage } from './queue-message.ts'
import { type DeathFacts, PLAIN_RULES, type QueueRules } from './queue-rules.ts'

/** The layer above the engine, which gives a meaning to `QueueShape.details`. */
export interface QueueOwner {
  rulesOf(queue: Queue): QueueRules
  /**
   * Publishes a message that has died.
   * @returns false if the queue must keep it for another attempt. A thrown MqError means the same
   */
  deadLetter(queue: Queue, message: QueueMessage, death: DeathFacts): boolean
}

const SHELF_RULES: QueueRules = { ...PLAIN_RULES, expires: false }

/** For queues from which the engine removes nothing by itself. */
export const SHELF_OWNER: QueueOwner = { rulesOf: () => SHELF_RULES, deadLetter: () => true }

/**
 * State of a higher layer that the journal keeps. Each text sets or deletes one item, and must be valid without any
 * other: a load begins in the middle of the journal, and gets the older items later.
 */
export interface Definitions {
  /** Stored with each text. */
  readonly kind: number
  /** Called during a load, and at replicas. It can get the same text again. */
  apply(text: string): void
  clear(): void
  /** Is read over many turns, and must yield each item as it is at that moment. Undefined is a step without an item. */
  restate(): Iterable<string | undefined>
}

export interface QueueListener {
  serving?(isElected: boolean): void
  /** Called when all queues, definitions and deliveries have become void. They are loaded again. */
  reset?(): void
  /** Both are called at the serving broker only. */
  created?(queue: Queue): void
  deleted?(queue: Queue): void
  /** The last call in which changes join the present entry of the journal. */
  sealing?(): void
  /** Called right after that. What it appends follows the entry, unless `QueueEngine.seal` throws. */
  sealed?(): void
}
