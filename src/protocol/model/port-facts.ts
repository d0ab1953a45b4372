// Keys in the runtime information of a TernMQ broker.

/** Runtime info key of the gRPC `host:port` for RocketMQ 5.x clients. Missing if gRPC is off. */
export const GRPC_ADDRESS_INFO = 'grpcAddress'

/** Ids of the last `doctor` probes that the gRPC port received, joined by spaces. */
export const GRPC_MARKS_INFO = 'grpcProbeMarks'

/** Runtime info key of the `host:port` for Kafka clients. Missing if the broker has no Kafka port. */
export const KAFKA_ADDRESS_INFO = 'kafkaAddress'

/** Runtime info key of the ids of the last `doctor` probes that the Kafka port received. */
export const KAFKA_MARKS_INFO = 'kafkaProbeMarks'

/** Runtime info key that lists some of the topics refused to Kafka clients, joined by spaces. */
export const KAFKA_REFUSED_INFO = 'kafkaRefusedTopics'

/** Runtime info key of a warning about Kafka settings that the broker cannot fulfil. Missing if there is none. */
export const KAFKA_WARNING_INFO = 'kafkaWarning'

/** Runtime info key of the `host:port` for AMQP clients. `AMQP_WARNING_INFO` warns about vhost users. */
export const AMQP_ADDRESS_INFO = 'amqpAddress'
export const AMQP_MARKS_INFO = 'amqpProbeMarks'
export const AMQP_WARNING_INFO = 'amqpWarning'

export const MQTT_ADDRESS_INFO = 'mqttAddress'
export const MQTT_MARKS_INFO = 'mqttProbeMarks'
export const MQTT_WARNING_INFO = 'mqttWarning'

/** Runtime info key of the reason why gRPC is off. */
export const GRPC_OFF_INFO = 'grpcOffReason'

/** Prefix of runtime info keys, one per port setting, with the value that it gets after a cluster upgrade. */
export const LATER_PORT_INFO = 'afterUpgrade.'

/** Runtime info key of the `KafkaUse`, which says whether Kafka clients use the broker group. */
export const KAFKA_USE_INFO = 'kafkaUse'

/** A broker group is a Kafka cluster `member`, `busy` with Kafka clients or transactions, formerly `used`, or `new`. */
export type KafkaUse = 'member' | 'busy' | 'used' | 'new'

/** Whether a broker with protocol `served` can answer admin commands for `wanted`. JMS and STOMP use AMQP's queues. */
export function hasDataOf(served: string, wanted: string): boolean {
  return served === wanted || (wanted === 'amqp' && ['openwire', 'stomp'].includes(served))
}
