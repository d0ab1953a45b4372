// The official gRPC client, with RocketMQ's proxy in cluster mode between it and the target.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { signedBy } from './java-program.mjs'
import { jarsOf, projectDir } from './places.mjs'
import { freePorts } from './ports.mjs'
import { Child, runToEnd } from './processes.mjs'
import { runProgram } from './program.mjs'
import { withTarget } from './targets.mjs'

const STEP_MS_MAX = 240_000
const JVM = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-Xmx512m']
const RETRY_SOON = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: Array(18).fill(1000) } }

/** The checks of GrpcChecks.java, with the message type of their topics. */
const messageTypes = {
  'grpc-normal': 'NORMAL',
  'grpc-invisible': 'NORMAL',
  'grpc-push': 'NORMAL',
  'grpc-fifo': 'FIFO',
  'grpc-delay': 'DELAY',
  'grpc-transaction': 'TRANSACTION',
  'grpc-refused': 'NORMAL',
}

export const grpcNames = Object.keys(messageTypes).filter((name) => name !== 'grpc-refused')
export const grpcAclNames = ['grpc-normal', 'grpc-transaction', 'grpc-refused']

/** The user of the gRPC clients, if signatures are required. It is no super user. */
const shop = { accessKey: 'shop', secretKey: 'shop-secret' }

/** @param signer the super user of the proxy, if the settings require signatures */
export function grpcSuite({ names, settings, signer }) {
  return async ({ name, dir, kind, checks, report }) => {
    const chosen = names.filter((each) => checks.length === 0 || checks.includes(each))
    await withTarget(
      { kind, dir: join(dir, 'target'), settings: { ...settings, transactionCheckMax: 100 }, signer },
      async (target) => {
        const ports = await freePorts()
        const proxy = await startProxy({ dir: join(dir, 'proxy'), target, ports, signer })
        try {
          await Promise.all([prepare({ dir, target, names, signer }), proxy.started])
          await runProgram({
            ...{ suite: name, command: 'java', cwd: dir, target, report, limitMs: STEP_MS_MAX },
            args: [
              ...[...JVM, `-Duser.home=${dir}`, `-Dinterop.proxy=127.0.0.1:${ports.broker}`],
              ...(signer ? signedBy(shop) : []),
              ...['-cp', jarsOf('grpc'), 'interop.GrpcChecks', ...chosen],
            ],
            logFile: join(dir, 'client.log'),
          })
        } finally {
          await proxy.child.stop('SIGKILL')
        }
      },
    )
  }
}

/** Creates topics, groups and the user. */
async function prepare({ dir, target, names, signer }) {
  const ternmq = (...words) =>
    runToEnd({
      name: `ternmq ${words.join(' ')}`,
      command: process.execPath,
      args: [join(projectDir, 'dist/program/main.js'), ...words, '-n', target.namesrv],
      env: { TERNMQ_ACCESS_KEY: signer?.accessKey, TERNMQ_SECRET_KEY: signer?.secretKey },
      logFile: join(dir, 'prepare.log'),
      limitMs: STEP_MS_MAX,
    })
  const createMany = async (noun, entries) => {
    await writeFile(join(dir, `${noun}s.json`), JSON.stringify(entries))
    await ternmq(noun, 'create-many', join(dir, `${noun}s.json`))
  }
  await createMany(
    'topic',
    names.map((topicName) => ({
      ...{ topicName, readQueueNums: 2, writeQueueNums: 2, perm: 6 },
      attributes: { '+message.type': messageTypes[topicName] },
    })),
  )
  await createMany(
    'group',
    names.map((groupName) => ({
      ...{ groupName, retryMaxTimes: 1, groupRetryPolicy: RETRY_SOON },
      consumeMessageOrderly: messageTypes[groupName] === 'FIFO',
    })),
  )
  if (!signer) return
  const allowed = names.filter((name) => name !== 'grpc-refused')
  await ternmq('acl', 'create-user', shop.accessKey, '--password', shop.secretKey)
  const resources = allowed.flatMap((name) => [`Topic:${name}`, `Group:${name}`])
  await ternmq('acl', 'grant', `User:${shop.accessKey}`, resources.join(), 'Pub,Sub')
}

/** The configuration follows docs/grpc.md. The proxy has no setting for its address: it listens on all. */
async function startProxy({ dir, target, ports, signer }) {
  const providers = 'org.apache.rocketmq.proxy.auth'
  const config = {
    ...{ rocketMQClusterName: 'DefaultCluster', proxyMode: 'CLUSTER', namesrvAddr: target.namesrv },
    ...{ grpcServerPort: ports.broker, remotingListenPort: ports.vip },
    // the broker can check a transaction only after such a heartbeat
    transactionHeartbeatPeriodSecond: 1,
    ...(signer && {
      authenticationEnabled: true,
      authenticationMetadataProvider: `${providers}.ProxyAuthenticationMetadataProvider`,
      authorizationEnabled: true,
      authorizationMetadataProvider: `${providers}.ProxyAuthorizationMetadataProvider`,
      enableAclRpcHookForClusterMode: true,
      innerClientAuthenticationCredentials: JSON.stringify(signer),
    }),
  }
  await mkdir(dir)
  await writeFile(join(dir, 'rmq-proxy.json'), JSON.stringify(config))
  let child
  const started = new Promise((resolve, reject) => {
    child = new Child({
      name: 'proxy',
      command: 'java',
      args: [
        ...[...JVM, `-Duser.home=${dir}`, `-Djava.io.tmpdir=${dir}`, '-cp', jarsOf('proxy')],
        ...['org.apache.rocketmq.proxy.ProxyStartup', '-pc', join(dir, 'rmq-proxy.json')],
      ],
      env: { ROCKETMQ_HOME: dir, NAMESRV_ADDR: undefined },
      cwd: dir,
      logFile: join(dir, 'proxy.log'),
      onLine: (line) => line.includes('startup successfully') && resolve(),
    })
    const limit = setTimeout(() => reject(new Error('the proxy did not start')), STEP_MS_MAX).unref()
    child.ended.then(async (how) => {
      clearTimeout(limit)
      reject(new Error(`the proxy ended with ${how}\n${await child.tail()}`))
    })
  })
  return { child, started }
}
