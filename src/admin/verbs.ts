import { controllerVerbs } from '../modules/rocketmq/admin/commands/controller-verbs.ts'
import { rocksdbVerbs } from '../modules/rocketmq/admin/commands/rocksdb-verbs.ts'
import { unsupportedVerbs } from '../modules/rocketmq/admin/commands/unsupported-verbs.ts'
import type { Verb } from './verb.ts'
import { aclVerbs } from './verbs/acl-verbs.ts'
import { alertVerbs } from './verbs/alert-verbs.ts'
import { auditVerbs } from './verbs/audit-verbs.ts'
import { benchVerbs } from './verbs/bench-verb.ts'
import { bindingVerbs } from '../modules/amqp/admin/commands/binding-verbs.ts'
import { brokerVerbs } from './verbs/broker-verbs.ts'
import { browseVerbs } from './verbs/browse-verbs.ts'
import { checkVerbs } from './verbs/check-verbs.ts'
import { closeVerbs } from './verbs/close-verb.ts'
import { clusterFileVerbs } from './verbs/cluster-file-verbs.ts'
import { clusterVerbs } from './verbs/cluster-verbs.ts'
import { coldReadVerbs } from '../modules/rocketmq/admin/commands/cold-read-verbs.ts'
import { definitionsVerbs } from '../modules/amqp/admin/commands/definitions-verbs.ts'
import { deviceVerbs } from '../modules/mqtt/admin/commands/device-verbs.ts'
import { dlqVerbs } from './verbs/dlq-verbs.ts'
import { doctorVerbs } from './verbs/doctor-verb.ts'
import { drainVerbs } from './verbs/drain-verbs.ts'
import { exchangeVerbs } from '../modules/amqp/admin/commands/exchange-verbs.ts'
import { groupStateVerbs } from './verbs/group-state-verbs.ts'
import { groupVerbs } from './verbs/group-verbs.ts'
import { historyVerbs } from './verbs/history-verbs.ts'
import { importVerbs } from '../modules/rocketmq/admin/commands/import-verb.ts'
import { keeperVerbs } from './verbs/keeper-verbs.ts'
import { liteVerbs } from '../modules/rocketmq/admin/commands/lite-verbs.ts'
import { memberVerbs } from './verbs/member-verbs.ts'
import { messageVerbs } from './verbs/message-verbs.ts'
import { mqttVerbs } from '../modules/mqtt/admin/commands/mqtt-verbs.ts'
import { namesrvVerbs } from './verbs/namesrv-verbs.ts'
import { offsetVerbs } from './verbs/offset-verbs.ts'
import { oneMessageVerbs } from './verbs/one-message-verbs.ts'
import { operationVerbs } from './verbs/operation-verbs.ts'
import { pendingVerbs } from './verbs/pending-verbs.ts'
import { purgeVerbs } from './verbs/purge-verb.ts'
import { queueVerbs } from '../modules/amqp/admin/commands/queue-verbs.ts'
import { replicationVerbs } from './verbs/replication-verb.ts'
import { reportVerbs } from './verbs/report-verbs.ts'
import { rescueVerbs } from './verbs/rescue-verbs.ts'
import { resolveVerbs } from './verbs/resolve-verb.ts'
import { retainedVerbs } from '../modules/mqtt/admin/commands/retained-verbs.ts'
import { roleVerbs } from './verbs/role-verbs.ts'
import { scalingVerbs } from './verbs/scaling-verbs.ts'
import { sessionVerbs } from '../modules/mqtt/admin/commands/session-verbs.ts'
import { staticTopicVerbs } from '../modules/rocketmq/admin/commands/static-topic-verbs.ts'
import { storeVerbs } from './verbs/store-verbs.ts'
import { tlsVerbs } from './verbs/tls-verbs.ts'
import { topicVerbs } from './verbs/topic-verbs.ts'
import { topologyVerbs } from './verbs/topology-verbs.ts'
import { traceVerbs } from './verbs/trace-verbs.ts'
import { transactionVerbs } from './verbs/transaction-verbs.ts'
import { trendVerbs } from './verbs/trend-verbs.ts'
import { upgradeVerbs } from './verbs/upgrade-verb.ts'
import { vhostVerbs } from '../modules/amqp/admin/commands/vhost-verbs.ts'
import { watchVerbs } from './verbs/watch-verbs.ts'

/** All verbs of the command line, in the order of the docs. */
export const verbs: readonly Verb[] = [
  ...topicVerbs,
  ...staticTopicVerbs,
  ...purgeVerbs,
  ...groupVerbs,
  ...groupStateVerbs,
  ...messageVerbs,
  ...browseVerbs,
  ...oneMessageVerbs,
  ...auditVerbs,
  ...offsetVerbs,
  ...brokerVerbs,
  ...replicationVerbs,
  ...roleVerbs,
  ...memberVerbs,
  ...historyVerbs,
  ...alertVerbs,
  ...trendVerbs,
  ...clusterVerbs,
  ...upgradeVerbs,
  ...resolveVerbs,
  ...keeperVerbs,
  ...scalingVerbs,
  ...drainVerbs,
  ...operationVerbs,
  ...topologyVerbs,
  ...reportVerbs,
  ...closeVerbs,
  ...namesrvVerbs,
  ...traceVerbs,
  ...aclVerbs,
  ...deviceVerbs,
  ...tlsVerbs,
  ...checkVerbs,
  ...doctorVerbs,
  ...dlqVerbs,
  ...rescueVerbs,
  ...pendingVerbs,
  ...transactionVerbs,
  ...queueVerbs,
  ...exchangeVerbs,
  ...bindingVerbs,
  ...vhostVerbs,
  ...sessionVerbs,
  ...retainedVerbs,
  ...mqttVerbs,
  ...watchVerbs,
  ...clusterFileVerbs,
  ...importVerbs,
  ...definitionsVerbs,
  ...benchVerbs,
  ...storeVerbs,
  ...controllerVerbs,
  ...coldReadVerbs,
  ...rocksdbVerbs,
  ...liteVerbs,
  ...unsupportedVerbs,
]
