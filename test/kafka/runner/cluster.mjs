// Starts what a suite runs against: TernMQ, or the real Kafka.
import { join } from 'node:path'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { aclSettings, certificates, credentials, tlsServer } from '../../interop/runner/settings.mjs'
import { brokerCountOf, Target } from '../../interop/runner/targets.mjs'
import { startRealKafka } from './real-kafka.mjs'

const starts = { ternmq: startTernmq, kafka: startRealKafka }

/** Values of `--target`. */
export const targetKinds = Object.keys(starts)

/** KafkaSetup.java has the same for the real Kafka. */
const QUOTAS = 'send topic:quota-send 32KiB/s; pull topic:quota-fetch 32KiB/s'

/** Many brokers share the machine with JVMs. A leader that waits for the CPU must not be replaced. */
const RAFT = { raftLingerMs: 0, raftElectionTimeoutMs: 3000, haSecret: 'a secret of the Kafka tests' }

/**
 * Starts a cluster, passes it to `use` and kills it afterwards. The cluster has:
 *     plain, tls      addresses without users
 *     sasl, saslTls   addresses with the users `operator` and `reader`, if `hasUsers` is set
 *     env             the same as environment variables, for the test programs
 *     target, grpc    for TernMQ: the `Target` behind `plain`, and its address for gRPC
 *     settings        for TernMQ: those of that target
 * @param options `kind`, `layout` (`shards` and `replicas`, if above 1), `dir`, `hasUsers`, and `settings`: further lines of TernMQ's broker.conf
 */
export async function withCluster({ kind, ...options }, use) {
  const stops = []
  try {
    const cluster = await starts[kind](options, stops)
    const env = {
      ...{ KAFKA_PLAIN: cluster.plain, KAFKA_TLS: cluster.tls, KAFKA_CA: join(certificates, 'ca.pem') },
      ...{ KAFKA_SASL: cluster.sasl, KAFKA_SASL_TLS: cluster.saslTls },
      ...{ KAFKA_GROUPS: options.layout.shards ?? 1, KAFKA_REPLICAS: options.layout.replicas ?? 1 },
      ...{ NAMESRV_ADDR: cluster.target?.namesrv, GRPC_ENDPOINTS: cluster.grpc },
    }
    await use({ ...cluster, env, kind, layout: options.layout })
  } finally {
    await Promise.all(stops.map((stop) => stop()))
  }
}

/** A broker requires users at all its ports or at none, so there are two. */
async function startTernmq({ dir, layout, settings = {}, hasUsers = false }, stops) {
  const open = await startBroker(join(dir, 'open'), { quotas: QUOTAS, ...layout, ...settings }, stops)
  const cluster = {
    plain: open.kafka,
    tls: open.kafka,
    grpc: open.grpc,
    target: open.target,
    settings: open.settings,
  }
  if (!hasUsers) return cluster
  const guarded = await startBroker(
    join(dir, 'guarded'),
    { ...aclSettings, ...layout, innerClientAuthenticationCredentials: JSON.stringify(credentials) },
    stops,
    credentials,
  )
  const commands = await commandLineOf(guarded.target, credentials)
  await commands.values('acl', 'create-user', 'reader', '--password', 'reader-secret')
  await commands.values('acl', 'grant', 'User:reader', 'Topic:readable,Group:readable', 'Sub')
  return { ...cluster, sasl: guarded.kafka, saslTls: guarded.kafka }
}

async function startBroker(dir, settings, stops, signer) {
  // further brokers count on from these ports, so each begins a block
  const { namesrv: kafkaListenPort } = await freePorts()
  const { namesrv: grpcServerPort } = await freePorts({ brokerCount: brokerCountOf(settings) })
  const all = {
    kafkaListenPort,
    grpcServerPort,
    ...(settings.replicas && RAFT),
    ...tlsServer,
    ...settings,
  }
  const target = await Target.start({ kind: 'ternmq', dir, settings: all, signer })
  stops.push(() => target.kill())
  return { target, settings: all, kafka: `127.0.0.1:${kafkaListenPort}`, grpc: `127.0.0.1:${grpcServerPort}` }
}

/** TernMQ's command line for a `Target`. It is loaded late, since most suites do not use it. */
export async function commandLineOf(target, signer) {
  const { CommandLine } = await import('../../interop/node/command-line.mjs')
  return new CommandLine(target.namesrv, signer)
}
