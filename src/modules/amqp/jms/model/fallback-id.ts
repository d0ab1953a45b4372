import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'

/** `JMSMessageID` for a message of another protocol that has no id. */
export function fallbackIdOf({ id, storedMs }: QueueMessage): string {
  return `ID:ternmq-${storedMs}-${id}`
}
