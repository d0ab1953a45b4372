// Keys in the runtime information of a TernMQ broker.

/** `host:port` for 5.x clients. Missing if gRPC is off. */
export const GRPC_ADDRESS_INFO = 'grpcAddress'

/** Ids of the last `doctor` probes that the gRPC port received, joined by spaces. */
export const GRPC_MARKS_INFO = 'grpcProbeMarks'

/** `host:port` for Kafka clients. Missing if it has no such port. */
export const KAFKA_ADDRESS_INFO = 'kafkaAddress'

/** Like `GRPC_MARKS_INFO`, for the Kafka port. */
export const KAFKA_MARKS_INFO = 'kafkaProbeMarks'

/** Some of the topics that the broker refuses to Kafka clients, joined by spaces. */
export const KAFKA_REFUSED_INFO = 'kafkaRefusedTopics'

/** The settings for Kafka clients that the broker cannot fulfil. Missing if there are none. */
export const KAFKA_WARNING_INFO = 'kafkaWarning'

/** `host:port` for AMQP clients. `AMQP_WARNING_INFO` is about the users of virtual hosts. */
export const AMQP_ADDRESS_INFO = 'amqpAddress'
export const AMQP_MARKS_INFO = 'amqpProbeMarks'
export const AMQP_WARNING_INFO = 'amqpWarning'

export const MQTT_ADDRESS_INFO = 'mqttAddress'
export const MQTT_MARKS_INFO = 'mqttProbeMarks'
export const MQTT_WARNING_INFO = 'mqttWarning'

/** Why gRPC is off. */
export const GRPC_OFF_INFO = 'grpcOffReason'

/** Key prefix, followed by a port setting's name: the value that the supervisor sets after a cluster upgrade. */
export const LATER_PORT_INFO = 'afterUpgrade.'

/** Key of how Kafka clients use the broker group: a `KafkaUse`. */
export const KAFKA_USE_INFO = 'kafkaUse'

/** A group that is no `member` of a Kafka cluster is `busy` with clients or transactions, has been `used`, or is `new`. */
export type KafkaUse = 'member' | 'busy' | 'used' | 'new'

/** Whether a broker that serves one protocol has the data for another's commands. JMS and STOMP use AMQP's queues. */
export function hasDataOf(served: string, wanted: string): boolean {
  return served === wanted || (wanted === 'amqp' && ['openwire', 'stomp'].includes(served))
}
