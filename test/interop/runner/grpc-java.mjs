// The suites of the official gRPC client for Java (java/grpc).
import { join } from 'node:path'
import { grpcJavaNames } from './check-names.mjs'
import { grpcSuite } from './grpc.mjs'
import { signedBy } from './java-program.mjs'
import { QUICK_JVM } from './jvm.mjs'
import { jarsOf, projectDir } from './places.mjs'
import { aclSettings, credentials } from './settings.mjs'

/** Messages that a killed server has handed out return soon, and renewals are needed soon. */
const gatewaySettings = { defaultInvisibleTimeMills: 10_000 }

const guarded = {
  settings: { ...aclSettings, autoCreateTopicEnable: false, autoCreateSubscriptionGroup: false },
  signer: credentials,
  program: javaProgram(signedBy(credentials)),
}

/** These also run with several brokers, which only TernMQ starts with one command. */
const clusterChecks = ['normal', 'transaction', 'recall', 'fifo', 'push-retry', 'invisible', 'lite-order']
const shardChecks = [...clusterChecks, 'all-shards']
const raftChecks = [...clusterChecks, 'leaders-killed']

/** Entries of `suites`. */
export const grpcJavaSuites = [
  grpcSuite({
    name: 'grpc-java',
    names: () => grpcJavaNames('Consume', 'Send', 'Mixed', 'Request', 'Load'),
    program: javaProgram(),
    createsCertificate: true,
    gatewaySettings,
    // RocketMQ's proxy creates no topics, and its broker mixes the retries of groups with similar names
    ternmqOnly: ['new-topic', 'retry-owners'],
  }),
  grpcSuite({
    name: 'grpc-java-acl',
    names: () => grpcJavaNames('Acl', 'Tool'),
    ...guarded,
    // in cluster mode, RocketMQ's proxy does not tell the broker about its consumers
    ternmqOnly: grpcJavaNames('Tool'),
  }),
  grpcSuite({
    name: 'grpc-lite',
    names: () => grpcJavaNames('Lite', 'Lmq'),
    program: javaProgram(),
    settings: { enableLmq: true, enableMultiDispatch: true },
    transports: ['plain'],
    // the proxy of RocketMQ 5.5.0 knows only the push consumer
    ternmqOnly: ['lite-simple'],
  }),
  grpcSuite({
    name: 'grpc-shards',
    names: () => shardChecks,
    program: javaProgram(['-Dinterop.brokerCount=2']),
    settings: { shards: 2 },
    transports: ['plain'],
    ternmqOnly: shardChecks,
  }),
  grpcSuite({
    name: 'grpc-raft',
    names: () => raftChecks,
    program: javaProgram(),
    settings: { replicas: 3 },
    gatewaySettings,
    transports: ['tls'],
    createsCertificate: true,
    ternmqOnly: raftChecks,
  }),
  grpcSuite({
    name: 'proxy',
    names: () => [
      'normal',
      'invisible',
      'push-retry',
      'fifo',
      'delay',
      'recall',
      'transaction',
      'lite-order',
      'lite-exclusive',
    ],
    program: javaProgram(),
    transports: ['tls'],
    isBehindProxy: true,
  }),
  grpcSuite({
    name: 'proxy-acl',
    names: () => ['user-normal', 'user-transaction', 'user-forbidden', 'wrong-secret'],
    ...guarded,
    transports: ['tls'],
    isBehindProxy: true,
  }),
]

function javaProgram(properties = []) {
  return ({ dir, checks }) => ({
    command: 'java',
    args: [
      ...[...QUICK_JVM, '-Xmx768m', `-Duser.home=${dir}`],
      ...[
        `-Dinterop.node=${process.execPath}`,
        `-Dinterop.ternmq=${join(projectDir, 'dist/program/main.js')}`,
      ],
      ...['-Dinterop.sideBySide=24', ...properties],
      ...['-cp', jarsOf('grpc'), 'interop.GrpcMain', ...checks],
    ],
  })
}
