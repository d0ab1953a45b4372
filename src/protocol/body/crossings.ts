// What a broker reports about messages that cross between topics and the other protocols.

/** The entry of the runtime information that has the `MissingGrant`s as JSON. */
export const MISSING_GRANTS_INFO = 'missingGrants'

/** The entry that names the subscriptions to which a Deny applies only after `cluster upgrade`. */
export const PENDING_DENIES_INFO = 'pendingDenies'

/** A permission without which messages of MQTT, AMQP or JMS do not reach a topic, or do not come from it. */
export interface MissingGrant {
  /** Empty for the clients of MQTT that have no broker user, if `mqttTopicUser` is not set. */
  readonly user: string
  readonly topic: string
  readonly action: 'Pub' | 'Sub'
  /** The number of messages that have not crossed. Each subscription that misses one counts. */
  readonly count: number
}
