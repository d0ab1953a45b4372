import { advertisedAddressSetting, dynamic, flag, integer, word } from '../../../base/setting.ts'
import type { Protocol } from '../../contract/protocol.ts'
import { ID_EXPIRATION_MS } from '../model/transaction-state.ts'
import { kafkaDialect } from './dialect.ts'
import { KafkaService } from './service.ts'

const settings = {
  advertisedKafkaAddress: advertisedAddressSetting(
    'host:port that Kafka clients get for this broker. Empty: the host that other clients get, and kafkaListenPort',
    'localhost:29092',
  ),
  kafkaListenPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port of the broker for Kafka clients, usually 9092. Shards and replicas count on from it. 0: any free port. -1: none',
  ),
  kafkaDirectPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'second port for Kafka clients in the network of the brokers. They get brokerIP1 and this port instead of advertisedKafkaAddress. Shards and replicas count on from it. 0: any free port. -1: none',
  ),
  kafkaExpireExistingGroups: dynamic(
    flag(
      false,
      'whether kafkaGroupRetentionMs also applies to Kafka groups from before TernMQ 0.12.0, and to those that no Kafka client has created',
    ),
  ),
  kafkaGroupRetentionMs: dynamic(
    integer(
      7 * 86_400_000,
      { min: -1, max: Number.MAX_SAFE_INTEGER, unit: 'ms' },
      'how long a group that a Kafka client has created is kept without members and commits. -1: no limit',
    ),
  ),
  kafkaInitialRebalanceDelayMs: dynamic(
    integer(
      100,
      { min: 0, max: 300_000, unit: 'ms' },
      'how long an empty group of Kafka clients waits for more members after each new one',
    ),
  ),
  kafkaKeyIndex: dynamic(
    flag(
      true,
      'ternmq.key.index of topics that do not set it: whether records in whole batches can be found by key or tag',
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
  kafkaTransactionalIdExpirationMs: dynamic(
    integer(
      ID_EXPIRATION_MS,
      { min: 60_000, max: Number.MAX_SAFE_INTEGER, unit: 'ms' },
      'how long the transactional id of a Kafka producer is kept without a transaction',
    ),
  ),
  kafkaTransactionalIdsMax: dynamic(
    integer(
      100_000,
      { min: 1, max: 1_000_000 },
      'number of transactional ids at which the oldest unused ones are deleted',
    ),
  ),
  kafkaTransactionTimeoutMsMax: dynamic(
    integer(
      900_000,
      { min: 1, max: 2 ** 31 - 1, unit: 'ms' },
      'highest transaction.timeout.ms of a Kafka producer',
    ),
  ),
  kafkaWholeBatches: dynamic(
    word(
      'NEW',
      ['NEW', 'ALL', 'NONE'] as const,
      'which topics without ternmq.whole.batches store Kafka batches as they came. NEW: those that Kafka clients create at feature level 5',
    ),
  ),
}

/** The definition of the Kafka protocol module. Its clients ask any broker for leaders and coordinators. */
export const kafka: Protocol<typeof settings> = {
  name: 'kafka',
  title: 'Kafka',
  clients: 'Kafka clients',
  settings,
  listener: {
    what: 'the listener for Kafka clients',
    portSetting: 'kafkaListenPort',
    addressSetting: 'advertisedKafkaAddress',
    morePorts: [
      { what: 'the direct listener for Kafka clients', setting: 'kafkaDirectPort', isDirect: true },
    ],
    usual: { port: 9092, holders: 'another TernMQ or Kafka' },
    waitMsMax: 2000,
    // Reset the connection: after a clean close during login, kafkajs keeps returning to this broker forever.
    resetsUnserved: true,
    shown: { separator: ',', hint: 'bootstrap.servers', logField: 'kafkaServers' },
  },
  dialect: kafkaDialect,
  atFollower: 'serve',
  awaitsCommits: true,
  start: (context) => new KafkaService(context),
}
