// One node of the real Kafka in KRaft mode, on loopback, with the users and quotas that the checks expect.
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { Child, runToEnd } from '../../interop/runner/processes.mjs'
import { tlsServer } from '../../interop/runner/settings.mjs'
import { properties, storeDirs } from '../../interop/runner/targets.mjs'
import { java } from './build.mjs'

const STEP_MS_MAX = 300_000
const CLUSTER_ID = 'a2Fma2EtZm9yLWNoZWNrcw'
const USERS = ['operator', 'reader']
const SCRAM = ['SCRAM-SHA-256', 'SCRAM-SHA-512']
const SECURITY = 'org.apache.kafka.common.security'

/** @param stops gets the function that kills it */
export async function startRealKafka({ dir: suiteDir }, stops) {
  const dir = join(suiteDir, 'kafka')
  await mkdir(dir)
  const [plain, tls, sasl, saslTls, controller] = Object.values(await freePorts()).map(
    (port) => `127.0.0.1:${port}`,
  )
  const cluster = { plain, tls, sasl, saslTls }
  const file = join(dir, 'server.properties')
  storeDirs.add(join(dir, 'data'))
  await writeFile(
    file,
    properties({ ...nodeSettings(cluster, controller, dir), ...(await securitySettings(dir)) }),
  )

  const program = (name, main, args) => ({
    ...java({ main, args, dir, hasRocketmq: name === 'setup' }),
    ...{ name, logFile: join(dir, `${name}.log`), env: { KAFKA_PLAIN: plain }, limitMs: STEP_MS_MAX },
  })
  const secrets = USERS.flatMap((user) =>
    SCRAM.flatMap((kind) => ['-S', `${kind}=[name=${user},password=${user}-secret]`]),
  )
  await runToEnd(
    program('format', 'kafka.tools.StorageTool', ['format', '-t', CLUSTER_ID, '-c', file, ...secrets]),
  )
  const broker = new Child(program('kafka', 'kafka.Kafka', [file]))
  stops.push(() => broker.stop('SIGKILL'))
  await runToEnd(program('setup', 'interop.KafkaSetup'))
  return cluster
}

function nodeSettings({ plain, tls, sasl, saslTls }, controller, dir) {
  return {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@${controller}`,
    'controller.listener.names': 'CONTROLLER',
    listeners: `PLAINTEXT://${plain},SSL://${tls},SASL_PLAINTEXT://${sasl},SASL_SSL://${saslTls},CONTROLLER://${controller}`,
    'listener.security.protocol.map':
      'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
    'log.dirs': join(dir, 'data'),
    'offsets.topic.replication.factor': 1,
    'offsets.topic.num.partitions': 2,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'transaction.state.log.num.partitions': 2,
    'share.coordinator.state.topic.replication.factor': 1,
    'share.coordinator.state.topic.min.isr': 1,
    'group.initial.rebalance.delay.ms': 0,
    'log.retention.check.interval.ms': 1000,
    'log.initial.task.delay.ms': 0,
    'log.cleaner.dedupe.buffer.size': 8 * 1024 * 1024,
    'quota.window.num': 2,
  }
}

async function securitySettings(dir) {
  const keys = join(dir, 'keys.pem')
  const parts = [tlsServer.tlsServerKeyPath, tlsServer.tlsServerCertPath]
  await writeFile(keys, await Promise.all(parts.map((file) => readFile(file))))
  const passwords = USERS.map((user) => `user_${user}="${user}-secret"`).join(' ')
  const modules = [
    ['plain', `${SECURITY}.plain.PlainLoginModule required ${passwords};`],
    ...SCRAM.map((kind) => [kind.toLowerCase(), `${SECURITY}.scram.ScramLoginModule required;`]),
  ]
  const logins = ['sasl_plaintext', 'sasl_ssl'].flatMap((listener) =>
    modules.map(([kind, module]) => [`listener.name.${listener}.${kind}.sasl.jaas.config`, module]),
  )
  return {
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keys,
    'sasl.enabled.mechanisms': ['PLAIN', ...SCRAM].join(),
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:operator',
    ...Object.fromEntries(logins),
  }
}
