import { encodeKafkaProbe } from '../../protocol/bytes/kafka-probe.ts'
import type { PortChecks } from '../../protocol/model/port-checks.ts'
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

  // a broker without the port cannot serve Kafka clients when it takes over
  checkCoverage(brokers) {
    const served = new Set(brokers.filter(({ hasPort }) => hasPort).map(({ brokerName }) => brokerName))
    return brokers
      .filter(({ brokerName, hasPort }) => !hasPort && served.has(brokerName))
      .map(({ address, brokerName }) => ({
        what: `Kafka of ${brokerName}`,
        finding: `${address} has no port for Kafka clients, so they cannot work while it is the master or leader`,
        todo: 'set kafkaListenPort on all brokers of this name, and restart those that you change',
      }))
  },
}
