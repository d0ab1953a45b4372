import {
  type CheckedBroker,
  type PortChecks,
  type Problem,
  replicasWithoutPort,
} from '../../../protocol/model/port-checks.ts'
import {
  KAFKA_ADDRESS_INFO,
  KAFKA_MARKS_INFO,
  KAFKA_REFUSED_INFO,
  KAFKA_USE_INFO,
  KAFKA_WARNING_INFO,
  LATER_PORT_INFO,
} from '../../../protocol/model/port-facts.ts'
import { encodeKafkaProbe } from './kafka-probe.ts'

export const kafkaChecks: PortChecks = {
  title: 'Kafka',
  clients: 'Kafka clients',
  addressSetting: 'advertisedKafkaAddress',
  addressKey: KAFKA_ADDRESS_INFO,
  marksKey: KAFKA_MARKS_INFO,
  warningKey: KAFKA_WARNING_INFO,
  refusedTopics: { key: KAFKA_REFUSED_INFO, portSetting: 'kafkaListenPort' },
  encodeProbe: encodeKafkaProbe,
  checkCoverage: (brokers) => [
    ...replicasWithoutPort(brokers, { title: 'Kafka', setting: 'kafkaListenPort' }),
    ...problemsOfUnservedGroups(brokers),
  ],
}

function problemsOfUnservedGroups(brokers: readonly CheckedBroker[]): Problem[] {
  const members = brokers.filter(({ info }) => info.get(KAFKA_USE_INFO) === 'member')
  return brokers.flatMap(({ brokerName, cluster, hasPort, info, isMaster }): Problem[] => {
    if (!isMaster) return []
    const what = `Kafka of ${brokerName}`
    if (info.get(KAFKA_USE_INFO) === 'member') {
      // Skip broker groups in which some replica has a Kafka port, because another check reports those.
      const served = members.filter((each) => each.hasPort && each.cluster === cluster)
      if (served.length === 0 || served.some((each) => each.brokerName === brokerName)) return []
      const finding = 'is in the Kafka cluster but has no port, so its partitions are unavailable'
      return [{ what, finding, todo: 'set kafkaListenPort on its brokers, and restart them' }]
    }
    const isBeforeUpgrade = !hasPort && info.has(`${LATER_PORT_INFO}kafkaListenPort`)
    if (!isBeforeUpgrade && !members.some((each) => each.cluster === cluster)) return []
    const finding = 'is outside the Kafka cluster, whose clients are refused topics with queues there'
    const todo =
      hasPort || isBeforeUpgrade
        ? 'to add it, see: ternmq cluster upgrade --dry-run'
        : 'to add it, run it with TernMQ and a free kafkaListenPort'
    return [{ what, finding, todo, isHint: true }]
  })
}
