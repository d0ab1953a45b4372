import { dialedAddress, dynamic, integer } from '../../base/setting.ts'
import type { Protocol } from '../contract/protocol.ts'
import { kafkaDialect } from './dialect.ts'
import { KafkaService } from './service.ts'
import { kafkaState } from './state/kafka-state.ts'

const settings = {
  advertisedKafkaAddress: dialedAddress(
    'host:port that Kafka clients get for this broker. Empty: the host that other clients get, and kafkaListenPort',
    'localhost:29092',
  ),
  kafkaListenPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port of the broker for Kafka clients, usually 9092. 0: any free port. -1: none',
  ),
  kafkaInitialRebalanceDelayMs: dynamic(
    integer(
      100,
      { min: 0, max: 300_000, unit: 'ms' },
      'how long an empty group of Kafka clients waits for more members after each new one',
    ),
  ),
  kafkaMinInsyncReplicas: dynamic(
    integer(
      1,
      { min: 1, max: 255 },
      'min.insync.replicas of topics that do not set it: the copies for which acks=all waits',
    ),
  ),
  kafkaNumPartitions: dynamic(
    integer(1, { min: 1, max: 65_536 }, 'partitions of a topic that a Kafka client creates without a number'),
  ),
  kafkaTransactionTimeoutMsMax: dynamic(
    integer(
      900_000,
      { min: 1, max: 2 ** 31 - 1, unit: 'ms' },
      'highest transaction.timeout.ms of a Kafka producer',
    ),
  ),
}

/** Kafka's protocol. Its clients use one broker name, and ask any broker of that name for the leader. */
export const kafka: Protocol<typeof settings> = {
  name: 'kafka',
  title: 'Kafka',
  clients: 'Kafka clients',
  settings,
  listener: {
    what: 'the listener for Kafka clients',
    portSetting: 'kafkaListenPort',
    addressSetting: 'advertisedKafkaAddress',
    usual: { port: 9092, holders: 'another TernMQ or Kafka' },
    waitMsMax: 2000,
    shown: { separator: ',', hint: 'bootstrap.servers', logField: 'kafkaServers' },
  },
  dialect: kafkaDialect,
  atFollower: 'serve',
  awaitsCommits: true,
  features: [kafkaState],
  start: (context) => new KafkaService(context),
}
