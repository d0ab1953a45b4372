import { encodeKafkaProbe } from '../../protocol/bytes/kafka-probe.ts'
import { type PortChecks, replicasWithoutPort } from '../../protocol/model/port-checks.ts'
import {
  KAFKA_ADDRESS_INFO,
  KAFKA_MARKS_INFO,
  KAFKA_REFUSED_INFO,
  KAFKA_WARNING_INFO,
} from '../../protocol/model/port-facts.ts'

export const kafkaChecks: PortChecks = {
  title: 'Kafka',
  clients: 'Kafka clients',
  addressSetting: 'advertisedKafkaAddress',
  addressKey: KAFKA_ADDRESS_INFO,
  marksKey: KAFKA_MARKS_INFO,
  warningKey: KAFKA_WARNING_INFO,
  refusedTopics: { key: KAFKA_REFUSED_INFO, portSetting: 'kafkaListenPort' },
  encodeProbe: encodeKafkaProbe,
  checkCoverage: (brokers) => replicasWithoutPort(brokers, { title: 'Kafka', setting: 'kafkaListenPort' }),
}
