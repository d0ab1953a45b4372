import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { BridgePermit } from './foreign.ts'
import type { Qos } from './options.ts'
import type { ClientIdentity, SessionPermit } from './permit.ts'
import type { TopicMapping } from './topic-mappings.ts'

/** The publisher of an MQTT message: a client, or a will's owner. One object serves all messages of a connection. */
export interface Sender extends ClientIdentity {
  readonly permit: SessionPermit
}

/** Connects MQTT sessions with the other protocols. */
export interface ProtocolBridge {
  /**
   * Called with each client message and will, before any session gets it. It must not change the message.
   * @returns the publish outcome flags; 0 if no topic or queue took the message
   * @throws MqError if it has changed nothing. `noPermission` becomes the result `denied`
   */
  onPublish(message: QueueMessage, qos: Qos, sender: Sender): number
  /** Like `onPublish`, for a duplicate of a message whose records may not be durable yet. It stores nothing. */
  onDuplicate(name: string, sender: Sender): number
  /** The parsed setting `mqttTopicMappings`. */
  mappings: readonly TopicMapping[]
  /** Returns the log topic that is named by the first level of an MQTT topic name or filter. */
  topicNamedBy(nameOrFilter: string): { readonly name: string } | undefined
  /** Returns the log topic that stores an MQTT publish, if any. */
  topicFor(name: string, permit: BridgePermit): { readonly name: string } | undefined
  /** Looks up the topics of new filters. Called before the first of them is added. @throws MqError busy */
  prepareFilters(filters: readonly string[]): void
  /** Called right before a subscription is added. @returns false to deny it */
  admitFilter(filter: string, permit: SessionPermit): boolean
  /** Called in any role when a non-wildcard first level gets its first filter or loses its last, but not at a reset. */
  filtersChanged(firstLevel: string, isUsed: boolean): void
}
