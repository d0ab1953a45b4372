import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'

/** Generates a `JMSMessageID` for a message from another protocol that has no id. */
export function fallbackIdOf({ id, storedMs }: QueueMessage): string {
  return `ID:ternmq-${storedMs}-${id}`
}
