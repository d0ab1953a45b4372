import type { Queue } from './queue.ts'
import type { QueueMessage } from './queue-message.ts'
import { DEFAULT_QUEUE_RULES, type DeadLetterInfo, type QueueRules } from './queue-rules.ts'

/** The protocol layer above the queue engine. It interprets `QueueShape.details` and routes dead letters. */
export interface QueueOwner {
  rulesOf(queue: Queue): QueueRules
  /**
   * Publishes a rejected, expired, overflowed or too often returned message as a dead letter.
   * @returns false if the queue must keep it for another attempt. A thrown MqError means the same
   */
  deadLetter(queue: Queue, message: QueueMessage, death: DeadLetterInfo): boolean
}

const STORAGE_ONLY_RULES: QueueRules = { ...DEFAULT_QUEUE_RULES, expires: false }

/** The owner for queues that only store messages: the engine never expires or drops any. */
export const STORAGE_ONLY_OWNER: QueueOwner = { rulesOf: () => STORAGE_ONLY_RULES, deadLetter: () => true }

/**
 * Higher-layer state that the queue journal persists as texts. Each text sets or deletes one item, and must be valid on
 * its own, because a load begins in the middle of the journal and gets older items later.
 */
export interface JournaledState {
  /** A number that identifies this state in the journal. It is stored with each text. */
  readonly kind: number
  /** Applies one journaled text, during a load or at a replica. The same text can arrive twice. */
  apply(text: string): void
  clear(): void
  /** Yields each item's text for a checkpoint, over many turns. Yielding undefined only allows a pause. */
  checkpointItems(): Iterable<string | undefined>
}

export interface QueueListener {
  serving?(isElected: boolean): void
  /** Called when all queues, definitions and deliveries have become invalid, and will be reloaded. */
  reset?(): void
  /** Called when a queue is created. Like `deleted`, it is called only at the serving broker, not at replicas. */
  created?(queue: Queue): void
  deleted?(queue: Queue): void
  /** Called before a journal entry is closed: the last chance to add changes to it. */
  sealing?(): void
  /** Called after a journal entry is closed. Records appended here follow it in the log, unless its append failed. */
  sealed?(): void
}
