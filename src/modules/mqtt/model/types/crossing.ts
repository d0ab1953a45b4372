import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { ForeignPermit } from './foreign.ts'
import type { Qos } from './options.ts'
import type { Identity, SessionPermit } from './permit.ts'
import type { TopicMapping } from './topic-mappings.ts'

/** A client, or the owner of a will. It is the same object for all messages of a connection. */
export interface Sender extends Identity {
  readonly permit: SessionPermit
}

/** Connects sessions with the other protocols. */
export interface Crossing {
  /**
   * Gets each message of a client, and each will, before any session does. It must leave the message as it was.
   * @returns the bits of a publish at an exchange; 0 if nothing took it
   * @throws MqError if it has changed nothing. `noPermission` becomes the result `denied`
   */
  published(message: QueueMessage, qos: Qos, sender: Sender): number
  /** Like `published`, for the repetition of a message whose records may not be durable yet. It stores nothing. */
  repeated(name: string, sender: Sender): number
  /** The setting `mqttTopicMappings`. */
  mappings: readonly TopicMapping[]
  /** Returns the topic that the first level of a name or filter names. */
  topicNamedBy(nameOrFilter: string): { readonly name: string } | undefined
  /** Returns the topic that gets a publish. */
  topicFor(name: string, permit: ForeignPermit): { readonly name: string } | undefined
  /** Called before the first of these filters is added. @throws MqError busy */
  prepareFilters(filters: readonly string[]): void
  /** Called right before a subscription is added. @returns false to deny it */
  admitFilter(filter: string, permit: SessionPermit): boolean
  /** Called in each role when a literal first level gets its first filter or loses its last one, but not at a reset. */
  filtersChanged(firstLevel: string, isUsed: boolean): void
}
