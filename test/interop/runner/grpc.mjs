// Suites of gRPC clients. They connect to TernMQ's own port, or to RocketMQ's proxy in front of the
// target. A test program runs once per transport, all at the same time, with these variables:
//
//     GRPC_ENDPOINTS   HOST:PORT
//     GRPC_TLS         true or false
//     GRPC_CA_FILE     the CA of the server's certificate, unless the server creates its own
//     GRPC_SUFFIX      -plain or -tls. The topic and the group of a check have its name and this ending
//     GRPC_SERVER      ternmq or proxy
//     NAMESRV_ADDR     for clients of the remoting protocol and the command line
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { Recorder } from './grpc-recorder.mjs'
import { projectDir } from './places.mjs'
import { runToEnd } from './processes.mjs'
import { runProgram } from './program.mjs'
import { startProxy } from './proxy.mjs'
import { certificates, featureSettings, tlsServer } from './settings.mjs'
import { brokerCountOf, withTarget } from './targets.mjs'

const STEP_MS_MAX = 600_000
const RETRY_SOON = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: Array(18).fill(1000) } }

/** The certificate of `tlsServer`, in the words of the proxy. */
const proxyCertificate = {
  tlsTestModeEnable: false,
  tlsCertPath: tlsServer.tlsServerCertPath,
  tlsKeyPath: tlsServer.tlsServerKeyPath,
}

/**
 * Returns an entry of `suites`.
 * @param names returns the names of its checks
 * @param program returns `{ command, args, env }` for `{ dir, target, checks }`
 * @param install gets the folder of the suite, and builds or installs the program
 * @param topics message types by the names of checks. Each gets a topic with 2 queues, and a group
 *   that allows one retry after a second. The group of a FIFO topic is orderly
 * @param prepare gets `ternmq(...words)`, which runs the command line, for users and the like
 * @param transports `plain`, `tls` or both. Default: both, or `tls` with `--short`
 * @param createsCertificate whether the server has to create its certificate
 * @param settings of the broker, in addition to `featureSettings`
 * @param gatewaySettings settings that TernMQ and the proxy both have
 * @param signer the super user, if the settings require signatures
 * @param ternmqOnly checks that are left out with the proxy
 * @param isBehindProxy whether TernMQ also gets the proxy in front of it
 */
export function grpcSuite({ name, names, isOptional, mostlyWaits, ternmqOnly = [], ...suite }) {
  const run = async ({ dir, kind, checks, isShort, report, record }) => {
    const hasProxy = kind === 'rocketmq' || suite.isBehindProxy === true
    const chosen = names()
      .filter((each) => checks.length === 0 || checks.includes(each))
      .filter((each) => !(hasProxy && ternmqOnly.includes(each)))
    if (chosen.length === 0) return
    const isRecorded = record && kind === 'rocketmq'
    const usual = isShort ? ['tls'] : ['plain', 'tls']
    const transports = isRecorded ? ['plain'] : (suite.transports ?? usual)
    await suite.install?.(dir)
    await withServer({ ...suite, dir, kind, hasProxy }, async (target, port) => {
      await prepare({ ...suite, dir, target, transports })
      const recorder = isRecorded ? await Recorder.start(port) : undefined
      const env = {
        GRPC_ENDPOINTS: `127.0.0.1:${recorder?.port ?? port}`,
        GRPC_CA_FILE: suite.createsCertificate ? undefined : join(certificates, 'ca.pem'),
        GRPC_SERVER: hasProxy ? 'proxy' : 'ternmq',
        NAMESRV_ADDR: target.namesrv,
      }
      try {
        const shared = new SharedTarget(target, transports.length, () => recorder?.stopKeeping())
        await runPrograms({ ...suite, name, dir, target, shared, transports, env, checks: chosen, report })
      } finally {
        await recorder?.close(join(projectDir, 'test/vectors/grpc', `${name}.jsonl`))
      }
    })
  }
  return { name, names, run, isOptional, mostlyWaits }
}

/** Starts the target, and the proxy if there is one. `use` gets the target and the gRPC port. */
async function withServer({ dir, kind, hasProxy, signer, gatewaySettings, ...suite }, use) {
  const ports = await freePorts({ brokerCount: brokerCountOf(suite.settings ?? {}) })
  const own = {
    grpcServerPort: ports.broker,
    ...(!suite.createsCertificate && tlsServer),
    ...gatewaySettings,
  }
  const settings = {
    ...{ ...featureSettings, transactionCheckMax: 100 },
    ...suite.settings,
    ...(!hasProxy && own),
    ...(hasProxy && signer && { superUsersReadSecrets: true }),
  }
  await withTarget({ kind, dir: join(dir, 'target'), settings, signer }, async (target) => {
    if (!hasProxy) return use(target, ports.broker)
    const proxy = await startProxy({
      ...{ dir: join(dir, 'proxy'), namesrv: target.namesrv, ports, signer },
      settings: { ...(!suite.createsCertificate && proxyCertificate), ...gatewaySettings },
    })
    try {
      await use(target, ports.broker)
    } finally {
      await proxy.stop('SIGKILL')
    }
  })
}

/** Creates the topics and groups, and what else the suite needs. */
async function prepare({ dir, target, transports, signer, topics = {}, ...suite }) {
  const ternmq = (...words) =>
    runToEnd({
      name: `ternmq ${words.join(' ')}`,
      command: process.execPath,
      args: [join(projectDir, 'dist/program/main.js'), ...words, '-n', target.namesrv],
      env: { TERNMQ_ACCESS_KEY: signer?.accessKey, TERNMQ_SECRET_KEY: signer?.secretKey },
      logFile: join(dir, 'prepare.log'),
      limitMs: STEP_MS_MAX,
    })
  const typed = Object.entries(topics).flatMap(([check, type]) =>
    transports.map((transport) => [`${check}-${transport}`, type]),
  )
  const createMany = async (noun, entryOf) => {
    if (typed.length === 0) return
    await writeFile(join(dir, `${noun}s.json`), JSON.stringify(typed.map(entryOf)))
    await ternmq(noun, 'create-many', join(dir, `${noun}s.json`))
  }
  await createMany('topic', ([topicName, type]) => ({
    ...{ topicName, readQueueNums: 2, writeQueueNums: 2, perm: 6 },
    attributes: { '+message.type': type },
  }))
  await createMany('group', ([groupName, type]) => ({
    ...{ groupName, retryMaxTimes: 1, groupRetryPolicy: RETRY_SOON },
    consumeMessageOrderly: type === 'FIFO',
  }))
  await suite.prepare?.(ternmq)
}

async function runPrograms({ name, dir, target, shared, transports, program, env, checks, report }) {
  const runOver = async (transport) => {
    const cwd = join(dir, transport)
    await mkdir(cwd)
    const { command, args, env: own } = program({ dir: cwd, target, checks })
    await runProgram({
      ...{ suite: `${name}-${transport}`, command, args, cwd, report, limitMs: STEP_MS_MAX },
      env: { ...env, GRPC_TLS: String(transport === 'tls'), GRPC_SUFFIX: `-${transport}`, ...own },
      target: shared,
      logFile: join(cwd, 'client.log'),
    })
    shared.leave()
  }
  await Promise.all(transports.map(runOver))
}

/** Restarts or kills a target once, when all programs that still run have asked for it. */
class SharedTarget {
  #target
  #programCount
  #beforeFault
  #waiting = []

  constructor(target, programCount, beforeFault) {
    this.#target = target
    this.#programCount = programCount
    this.#beforeFault = beforeFault
  }

  restart() {
    return this.#join(() => this.#target.restart())
  }

  killAndStart() {
    return this.#join(() => this.#target.killAndStart())
  }

  leave() {
    this.#programCount--
    this.#actIfAllWait()
  }

  #join(act) {
    return new Promise((resolve) => {
      this.#waiting.push({ act, resolve })
      this.#actIfAllWait()
    })
  }

  #actIfAllWait() {
    if (this.#waiting.length === 0 || this.#waiting.length < this.#programCount) return
    this.#beforeFault()
    const done = this.#waiting[0].act()
    for (const { resolve } of this.#waiting.splice(0)) resolve(done)
  }
}
