// The suites in the order of execution. Each gets a directory, the kind of the target, the chosen
// checks (empty: all) and the report.
import { readFileSync } from 'node:fs'
import { copyFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { runBackup } from './backup.mjs'
import { goProgram } from './build.mjs'
import { goNames, javaNames, mqadminNames, nodeNames, pythonNames } from './check-names.mjs'
import { examples, popExamples } from './examples.mjs'
import { grpcClientSuites } from './grpc-clients.mjs'
import { grpcJavaSuites } from './grpc-java.mjs'
import { haproxySuite } from './haproxy.mjs'
import { importNames, runImport } from './import.mjs'
import { javaProgram, signedBy } from './java-program.mjs'
import { manyTopicsNames, runManyTopics } from './many-topics.mjs'
import { mqadminSuite } from './mqadmin.mjs'
import { interopDir } from './places.mjs'
import { runProgram } from './program.mjs'
import { pythonSuite } from './python.mjs'
import { replicationNames, runReplication } from './replication.mjs'
import { aclSettings, certificates, credentials, featureSettings, tlsServer } from './settings.mjs'
import { runStorePairs } from './store-pairs.mjs'
import { withTarget } from './targets.mjs'

const SUITE_MS_MAX = 900_000

/**
 * Settings of a broker that creates nothing automatically, syncs every message, and has small files
 * that expire at once.
 */
const strictSettings = {
  autoCreateTopicEnable: false,
  autoCreateSubscriptionGroup: false,
  maxMessageSize: 65_536,
  flushDiskType: 'SYNC_FLUSH',
  mappedFileSizeCommitLog: 1_048_576,
  mappedFileSizeConsumeQueue: 6000, // 300 entries
  fileReservedTime: 0,
  deleteWhen: Array.from({ length: 24 }, (_, hour) => String(hour).padStart(2, '0')).join(';'),
}

const tlsClient = (kind) => [
  '-Dtls.enable=true',
  '-Dtls.test.mode.enable=false',
  ...(kind === 'ternmq'
    ? ['-Dtls.client.authServer=true', `-Dtls.client.trustCertPath=${join(certificates, 'ca.pem')}`]
    : []),
]
const tlsChecks = [
  'send-sync',
  'send-oneway',
  'body-sizes',
  'push-concurrent',
  'push-at-once',
  'admin-cluster',
]

/** CA of TernMQ's certificate. */
const tlsTrust = () => ({ ca: readFileSync(join(certificates, 'ca.pem'), 'utf8') })

/** Checks of the SDK for signed requests and TLS. */
const sdkSecuredChecks = ['send', 'request-reply', 'transaction', 'ordered', 'retry', 'pop-run']

/** Command line arguments with the credentials. */
const signerWords = [credentials.accessKey, credentials.secretKey]

const sdkNames = () => nodeNames('node/sdk.mjs')

/**
 * All suites: name for `--only`, function, the names for `--check`, whether it only runs if
 * named, and whether it needs little CPU time.
 */
export const suites = [
  // the slowest suite first
  { name: 'store', names: () => [], run: runStorePairs },
  { name: 'replication', names: () => replicationNames, run: runReplication, mostlyWaits: true },
  {
    name: 'java4-json',
    names: () => javaNames('client4'),
    run: javaSuite({ module: 'client4', serialization: 'JSON' }),
  },
  {
    name: 'java4-rocketmq',
    names: () => javaNames('client4'),
    run: javaSuite({ module: 'client4', serialization: 'ROCKETMQ' }),
  },
  {
    name: 'java5-json',
    names: () => javaNames('client5'),
    run: javaSuite({ module: 'client5', serialization: 'JSON' }),
  },
  {
    name: 'java5-rocketmq',
    names: () => javaNames('client5'),
    run: javaSuite({ module: 'client5', serialization: 'ROCKETMQ' }),
  },
  {
    name: 'strict',
    names: () => javaNames('client5', 'strict'),
    run: javaSuite({ module: 'client5', serialization: 'JSON', program: 'strict', settings: strictSettings }),
  },
  // these clients get offset resets by a request from the broker
  {
    name: 'features4',
    names: () => javaNames('client4', 'features'),
    run: featuresSuite('client4', 'JSON', { useServerSideResetOffset: false }),
  },
  {
    name: 'features5',
    names: () => javaNames('client5', 'features'),
    run: featuresSuite('client5', 'ROCKETMQ', { coldDataFlowControlEnable: true }),
  },
  { name: 'acl4', names: () => javaNames('client4', 'acl'), run: aclSuite('client4', 'JSON') },
  { name: 'acl5', names: () => javaNames('client5', 'acl'), run: aclSuite('client5', 'ROCKETMQ') },
  { name: 'plain4', names: () => javaNames('client4', 'plain'), run: runPlain },
  { name: 'tls4', names: () => javaNames('client4'), run: tlsSuite('client4') },
  { name: 'tls5', names: () => javaNames('client5'), run: tlsSuite('client5') },
  { name: 'import', names: () => importNames, run: runImport },
  { name: 'gateways', names: () => javaNames('client5', 'gateways'), run: runGateways },
  { name: 'static', names: () => javaNames('client5', 'static'), run: runStatic },
  { name: 'backup', names: () => javaNames('client5', 'backup'), run: runBackup },
  { name: 'go', names: () => goNames('all'), run: goSuite({}) },
  {
    name: 'go-features',
    names: () => goNames('features'),
    run: goSuite({ program: ['features'], settings: featureSettings }),
  },
  { name: 'sdk', names: sdkNames, run: sdkSuite({ settings: featureSettings }) },
  {
    name: 'sdk-acl',
    names: sdkNames,
    run: sdkSuite({
      settings: { ...featureSettings, ...aclSettings },
      signer: credentials,
      options: () => credentials,
      chosen: sdkSecuredChecks,
    }),
  },
  {
    name: 'sdk-tls',
    names: sdkNames,
    run: sdkSuite({
      settings: { ...featureSettings, ...tlsServer },
      options: (kind) => ({ tls: kind === 'ternmq' ? tlsTrust() : { rejectUnauthorized: false } }),
      chosen: sdkSecuredChecks,
    }),
  },
  { name: 'sdk-two', names: () => nodeNames('node/sdk-two.mjs'), run: runTwoBrokers },
  {
    name: 'ali-ons',
    names: () => nodeNames('ali-ons/ali-ons.mjs'),
    run: nodeSuite({
      program: 'ali-ons/ali-ons.mjs',
      settings: { ...featureSettings, ...aclSettings },
      signer: credentials,
      args: signerWords,
    }),
  },
  { name: 'cli', names: () => nodeNames('node/cli.mjs'), run: cliSuite },
  { name: 'examples', ...examples },
  { name: 'examples-pop', ...popExamples },
  ...grpcJavaSuites,
  ...grpcClientSuites,
  {
    name: 'mqadmin',
    mostlyWaits: true,
    names: () => mqadminNames('mqadmin'),
    run: mqadminSuite({ folder: 'mqadmin', coversWith: 'mqadmin/acl', settings: { traceTopicEnable: true } }),
  },
  {
    name: 'mqadmin-acl',
    names: () => mqadminNames('mqadmin/acl'),
    run: mqadminSuite({
      folder: 'mqadmin/acl',
      settings: { ...aclSettings, innerClientAuthenticationCredentials: JSON.stringify(credentials) },
      signer: credentials,
    }),
  },
  {
    name: 'mqadmin4',
    mostlyWaits: true,
    names: () => mqadminNames('mqadmin/4.9'),
    run: mqadminSuite({
      module: 'client4',
      folder: 'mqadmin/4.9',
      coversWith: 'mqadmin/4.9/acl',
      settings: { traceTopicEnable: true },
    }),
  },
  { name: 'mqadmin4-acl', names: () => mqadminNames('mqadmin/4.9/acl'), run: runPlainTools },
  { name: 'many-topics', names: () => manyTopicsNames, run: runManyTopics },
  // needs HAProxy
  {
    name: 'haproxy',
    names: () => javaNames('client5', 'balancer'),
    run: haproxySuite({ settings: tlsServer, properties: tlsClient('ternmq') }),
    isOptional: true,
  },
  // needs Python
  { name: 'cpp', names: pythonNames, run: pythonSuite({ settings: featureSettings }), isOptional: true },
]

/** Suites that `--short` leaves out. Each repeats another one with a different header, client, transport or login. */
export const variants = [
  'java4-rocketmq',
  'java5-json',
  'features4',
  'acl4',
  'tls4',
  'sdk-tls',
  'examples',
  'proxy',
  'grpc-go-acl',
  'grpc-python-acl',
  'grpc-node-acl',
  'grpc-python-full',
  'grpc-node-full',
]

function featuresSuite(module, serialization, settings = {}) {
  return javaSuite({
    module,
    serialization,
    program: 'features',
    settings: { ...featureSettings, ...settings },
  })
}

function aclSuite(module, serialization) {
  return javaSuite({
    module,
    serialization,
    program: 'acl',
    settings: aclSettings,
    signer: credentials,
    properties: () => signedBy(credentials),
  })
}

/** Accounts of ACL 1.0, which RocketMQ 5.5.0 no longer supports. */
async function runPlain({ kind, ...options }) {
  if (kind !== 'ternmq') return options.report.skip(options.name, 'only for TernMQ')
  const suite = javaSuite({
    module: 'client4',
    serialization: 'ROCKETMQ',
    program: 'plain',
    signer: credentials,
    settings: await plainSettings(options.dir),
    properties: () => signedBy(credentials),
  })
  await suite({ kind, ...options })
}

/** The sub-commands of mqadmin 4 that change such accounts. */
async function runPlainTools({ kind, ...options }) {
  if (kind !== 'ternmq') return options.report.skip(options.name, 'only for TernMQ')
  const settings = await plainSettings(options.dir)
  await mqadminSuite({ module: 'client4', folder: 'mqadmin/4.9/acl', settings, signer: credentials })({
    kind,
    ...options,
  })
}

async function plainSettings(dir) {
  const plainAclFile = join(dir, 'plain-acl.yml')
  await copyFile(join(interopDir, 'runner/plain-acl.yml'), plainAclFile)
  return { aclEnable: true, plainAclFile }
}

/**
 * The Java client together with a client of another gateway on the same broker. RocketMQ has no
 * such gateway.
 */
async function runGateways({ kind, ...options }) {
  if (kind !== 'ternmq') return options.report.skip(options.name, 'only for TernMQ')
  const suite = javaSuite({
    module: 'client5',
    serialization: 'JSON',
    program: 'gateways',
    hasLineGateway: true,
    properties: (_, target) => [`-Dinterop.linePort=${target.linePort}`],
  })
  await suite({ kind, ...options })
}

function tlsSuite(module) {
  return javaSuite({
    module,
    serialization: 'JSON',
    settings: tlsServer,
    properties: tlsClient,
    chosen: tlsChecks,
  })
}

/**
 * @param signer account that signs the runner's own requests, if the settings require it
 * @param hasLineGateway see `Target.start`
 * @param properties returns further JVM arguments for the kind of the target and the target
 * @param chosen checks to run by default. Empty: all
 */
function javaSuite({
  module,
  serialization,
  program = 'all',
  settings,
  signer,
  hasLineGateway,
  properties = () => [],
  chosen = [],
}) {
  return async ({ name, dir, kind, lie, checks, report }) => {
    await mkdir(join(dir, 'offsets'))
    await withTarget({ kind, dir: join(dir, 'target'), settings, signer, hasLineGateway, lie }, (target) =>
      runProgram({
        ...javaProgram({
          module,
          serialization,
          program,
          dir,
          target,
          properties: properties(kind, target),
          checks: checks.length > 0 ? checks : chosen,
        }),
        suite: name,
        logFile: join(dir, 'client.log'),
        limitMs: suiteMsMax(lie),
        target,
        report,
      }),
    )
  }
}

/**
 * A test program in Node.js.
 * @param args arguments before the names of checks
 * @param env returns further environment variables
 * @param chosen checks to run by default. Empty: all
 */
function nodeSuite({ program, settings, signer, args = [], env = () => ({}), chosen = [] }) {
  return async ({ name, dir, kind, lie, checks, report }) => {
    await withTarget({ kind, dir: join(dir, 'target'), settings, signer, lie }, (target) =>
      runProgram({
        command: process.execPath,
        args: [
          ...[join(interopDir, program), target.namesrv, ...args],
          ...(checks.length > 0 ? checks : chosen),
        ],
        env: env({ kind, dir, target }),
        cwd: dir,
        suite: name,
        logFile: join(dir, 'client.log'),
        limitMs: suiteMsMax(lie),
        target,
        report,
      }),
    )
  }
}

/** Runs the command line against both servers, because it supports RocketMQ too. With `--short`: only the target. */
async function cliSuite({ name, dir, kind, isShort, ...rest }) {
  const settings = { ...featureSettings, ...aclSettings, amqpListenPort: 0, mqttListenPort: 0 }
  const java = { module: 'client5', serialization: 'JSON', properties: signedBy(credentials) }
  const env = ({ dir, target }) => ({ INTEROP_JAVA: JSON.stringify(javaProgram({ ...java, dir, target })) })
  const run = nodeSuite({ program: 'node/cli.mjs', settings, signer: credentials, args: signerWords, env })
  const needsRocketmq = rest.checks.length > 0 && rest.checks.every((check) => check === 'dashboard')
  const kinds = isShort ? [kind] : [kind, 'rocketmq']
  for (const each of new Set(needsRocketmq ? ['rocketmq'] : kinds)) {
    await mkdir(join(dir, each))
    await run({ ...rest, name: `${name}-${each}`, dir: join(dir, each), kind: each })
  }
}

/**
 * This project's own client. It must do the same with TernMQ and with the real RocketMQ.
 * @param options returns options of `connect` for the kind of the target
 */
function sdkSuite({ options = () => ({}), ...rest }) {
  return nodeSuite({
    program: 'node/sdk.mjs',
    env: ({ kind, dir, target }) => ({
      SDK_OPTIONS: JSON.stringify(options(kind)),
      INTEROP_JAVA: JSON.stringify(javaProgram({ module: 'client5', serialization: 'JSON', dir, target })),
    }),
    ...rest,
  })
}

/** Two brokers with one NameServer. One of them hangs for a while and is then killed. */
async function runTwoBrokers({ name, dir, kind, checks, report }) {
  await withTarget({ kind, dir: join(dir, 'target') }, async (target) => {
    const other = await target.addBroker({ dir: join(dir, 'other'), brokerName: 'broker-b' })
    try {
      await runProgram({
        suite: name,
        command: process.execPath,
        cwd: dir,
        target,
        report,
        limitMs: SUITE_MS_MAX,
        args: [join(interopDir, 'node/sdk-two.mjs'), target.namesrv, String(other.pids.at(-1)), ...checks],
        logFile: join(dir, 'program.log'),
      })
    } finally {
      await other.kill()
    }
  })
}

/** Static topics on two brokers with one NameServer. */
async function runStatic({ name, dir, kind, checks, report }) {
  await withTarget({ kind, dir: join(dir, 'target') }, async (target) => {
    const other = await target.addBroker({ dir: join(dir, 'other'), brokerName: 'broker-b' })
    // mqadmin writes its mapping files there
    const properties = [`-Djava.io.tmpdir=${dir}`]
    const program = { module: 'client5', serialization: 'JSON', program: 'static', properties }
    try {
      await runProgram({
        ...javaProgram({ ...program, dir, target, checks }),
        suite: name,
        logFile: join(dir, 'client.log'),
        limitMs: SUITE_MS_MAX,
        target,
        report,
      })
    } finally {
      await other.kill()
    }
  })
}

function goSuite({ program = [], settings }) {
  return async ({ name, dir, kind, lie, checks, report }) => {
    await withTarget({ kind, dir: join(dir, 'target'), settings, lie }, (target) =>
      runProgram({
        command: goProgram,
        args: [...program, ...checks],
        env: {
          NAMESRV_ADDR: target.namesrv,
          BROKER_ADDR: target.broker, // required by the Go admin client
          ARRIVE_SECONDS_MAX: target.traits.arriveSecondsMax,
          ROCKETMQ_GO_LOG_LEVEL: 'warn',
          'rocketmq.client.localOffsetStoreDir': join(dir, 'offsets'),
        },
        cwd: dir,
        suite: name,
        logFile: join(dir, 'client.log'),
        limitMs: suiteMsMax(lie),
        target,
        report,
      }),
    )
  }
}

/** Longer limit: with an injected error most checks wait for nothing. */
function suiteMsMax(lie) {
  return lie ? 3 * SUITE_MS_MAX : SUITE_MS_MAX
}
