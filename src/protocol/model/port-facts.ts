// Keys in the runtime information of a TernMQ broker.

/** `host:port` for 5.x clients. Missing if gRPC is off. */
export const GRPC_ADDRESS_INFO = 'grpcAddress'

/** The marks of the last probes at its port for gRPC, joined by spaces. */
export const GRPC_MARKS_INFO = 'grpcProbeMarks'

/** `host:port` for Kafka clients. Missing if it has no such port. */
export const KAFKA_ADDRESS_INFO = 'kafkaAddress'

/** Like `GRPC_MARKS_INFO`, for the Kafka port. */
export const KAFKA_MARKS_INFO = 'kafkaProbeMarks'

/** Some topics that it refuses to Kafka clients, joined by spaces. */
export const KAFKA_REFUSED_INFO = 'kafkaRefusedTopics'

/** The settings for Kafka clients that the broker cannot fulfil. Missing if there are none. */
export const KAFKA_WARNING_INFO = 'kafkaWarning'

/** Like those for Kafka. The warning is about the users of virtual hosts. */
export const AMQP_ADDRESS_INFO = 'amqpAddress'
export const AMQP_MARKS_INFO = 'amqpProbeMarks'
export const AMQP_WARNING_INFO = 'amqpWarning'

export const MQTT_ADDRESS_INFO = 'mqttAddress'
export const MQTT_MARKS_INFO = 'mqttProbeMarks'
export const MQTT_WARNING_INFO = 'mqttWarning'

/** Why gRPC is off. */
export const GRPC_OFF_INFO = 'grpcOffReason'

/** Precedes the name of a port's setting. The supervisor gives it this value after `ternmq cluster upgrade`. */
export const LATER_PORT_INFO = 'afterUpgrade.'

/** Its value is a `KafkaUse`. */
export const KAFKA_USE_INFO = 'kafkaUse'

/** A group that is no `member` of a Kafka cluster is `busy` with clients or transactions, has been `used`, or is `new`. */
export type KafkaUse = 'member' | 'busy' | 'used' | 'new'

/** Whether a broker with this protocol has the data that the verbs of another one manage. JMS and STOMP use AMQP's queues. */
export function hasDataOf(served: string, wanted: string): boolean {
  return served === wanted || (wanted === 'amqp' && ['openwire', 'stomp'].includes(served))
}
