import type { Policies } from '../../../../auth/policy.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { BridgePermit } from './foreign.ts'
import type { Qos } from './options.ts'
import type { ClientIdentity, SessionPermit } from './permit.ts'
import type { TopicMapping } from './topic-mappings.ts'

/** The publisher of an MQTT message: a client, or a will's owner. One object serves all messages of a connection. */
export interface Sender extends ClientIdentity {
  readonly permit: SessionPermit
  /** The address of a connected client, encoded as in a topic's record. */
  readonly bornHost?: Buffer | undefined
}

/** Connects MQTT sessions with the other protocols. */
export interface ProtocolBridge {
  /**
   * Called with each client message and will, before any session gets it. It must not change the message.
   * @returns the publish outcome flags; 0 if no topic or queue took the message
   * @throws MqError if it has changed nothing. `noPermission` becomes the result `denied`
   */
  onPublish(message: QueueMessage, qos: Qos, sender: Sender): number
  /** Returns the publish outcome flags for a duplicate, whose original may not be durable yet. Stores nothing. */
  onDuplicate(name: string, sender: Sender): number
  /** The parsed setting `mqttTopicMappings`. */
  mappings: readonly TopicMapping[]
  /** Whether some MQTT clients are refused or restricted. */
  isGuarded: () => boolean
  /** Returns the log topic that is named by the first level of an MQTT topic name or filter. */
  topicNamedBy(nameOrFilter: string): { readonly name: string } | undefined
  /** Returns the log topic that stores an MQTT publish, if any. */
  topicFor(name: string, permit: BridgePermit): { readonly name: string } | undefined
  /** Whether a client that lacks the permission for a log topic may use its name in MQTT all the same. */
  bypasses(permit: BridgePermit, topic: string, action: 'Pub' | 'Sub'): boolean
  /** Called when a record of a log topic is kept from a subscriber that may not read that topic. */
  countMissed(permit: BridgePermit, name: string): void
  /** Whether a Deny for the log topic in the first level of an MQTT topic name keeps its messages from a reader. */
  isTopicDenied(policies: Policies, name: string, ip: string): boolean
  /** Looks up the log topics that new filters refer to, before the filters are added. @throws MqError busy */
  prepareFilters(filters: readonly string[]): void
  /** Called right before a subscription is added. @returns false to deny it */
  admitFilter(filter: string, permit: SessionPermit): boolean
  /** Called, also at replicas, when a first topic level gets its first filter or loses its last, except by reset. */
  filtersChanged(firstLevel: string, isUsed: boolean): void
}
