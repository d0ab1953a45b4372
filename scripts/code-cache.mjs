// Runs what scripts/bundle.mjs has bundled, and keeps the code that V8 compiled. Arguments: what to
// run, and the folder.
// - `program`: a server on free ports with a temporary store, until calls of STOMP, gRPC and Kafka have their responses
// - `commands`: some commands of that server; started by `program`
// - `broker`: a test broker, until a message is consumed
import { execFile } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { realHost } from '../dist/base/host/real/real-host.js'
import { ApiVersions } from '../dist/modules/kafka/gateway/api-versions.js'
import { Metadata } from '../dist/modules/kafka/gateway/topics/metadata.js'
import { TestKafkaClient } from '../dist/modules/kafka/test-kit/test-client.js'
import { codeCacheOf, loadBundledProgram } from '../dist/server/bundled-program.js'
import { freePort } from '../dist/server/system/free-ports.js'

// settings of the user: with NAMESRV_ADDR this broker would register in a real cluster
for (const name of Object.keys(process.env)) {
  if (name === 'NAMESRV_ADDR' || name.startsWith('TERNMQ_')) delete process.env[name]
}

const [, , what, place, address] = process.argv
const folder = pathToFileURL(`${resolve(place)}/`)

const machine = realHost(console)

const runs = {
  async program() {
    const store = mkdtempSync(join(tmpdir(), 'ternmq-code-cache-'))
    process.on('exit', () => rmSync(store, { recursive: true, force: true }))
    process.env.TERNMQ_RUN_DIR = join(store, 'run')
    const { runCli, scripts } = loadBundledProgram(folder)
    // a server writes its log directly to the descriptor, so its ports cannot be read from there
    const ports = {}
    for (const name of [
      'namesrv',
      'grpc-server',
      'kafka-listen',
      'amqp-listen',
      'mqtt-listen',
      'stomp-listen',
    ])
      ports[name] = await freePort(machine, '127.0.0.1', new Set(Object.values(ports)))
    const flags = Object.entries(ports).map(([name, port]) => `--${name}-port=${port}`)
    await runCli(['start', ...flags, '--listen-port=0', '--http-port=0', '--store-path-root-dir', store])
    // in a process of its own: servers set flags of V8, and a cache is only valid for the same flags
    const args = [process.argv[1], 'commands', place, `127.0.0.1:${ports.namesrv}`]
    await promisify(execFile)(process.execPath, args)
    await sendToQueue(ports['stomp-listen'])
    keep(scripts.get('server'), new URL('server.cache', folder))
    await queryRoute(ports['grpc-server'])
    await describeTopic(ports['kafka-listen'])
    for (const name of ['grpc', 'kafka', 'amqp091', 'mqtt', 'stomp'])
      keep(scripts.get(name), new URL(`${name}.cache`, folder))
    // not process.kill: on Windows that ends the process without its handlers
    process.emit('SIGTERM')
  },

  async commands() {
    const { runCli, scripts } = loadBundledProgram(folder)
    await silently(async () => {
      await runCli(['-n', address, 'topic', 'create', 'code-cache'])
      await runCli(['-n', address, 'message', 'send', 'code-cache', 'x'])
      await runCli(['-n', address, 'topic', 'list'])
      if (process.exitCode) throw new Error('a command has failed')
      await runCli(['--help'])
    })
    keep(scripts.get('cli'), new URL('cli.cache', folder))
  },

  async broker() {
    const { script } = await import(new URL('broker-parts.js', folder))
    const { createTestBroker } = await import(new URL('testing.js', folder))
    const broker = await createTestBroker({ topics: ['topic'] })
    const client = await broker.connect()
    await client.producer().send({ topic: 'topic', body: 'x' })
    await client.consumer({ group: 'group', topic: 'topic', from: 'earliest' }).pull({ max: 1 })
    await broker.advance('1s')
    keep(script, new URL('broker.cache', folder))
    await broker.close()
  },
}

/** Stores a message with STOMP. AMQP, MQTT and JMS use the same code of queues. */
async function sendToQueue(port) {
  const socket = createConnection(port, '127.0.0.1')
  socket.write(
    'CONNECT\naccept-version:1.2\n\n\0SEND\ndestination:/queue/q\npersistent:true\nreceipt:1\n\nx\0',
  )
  let answers = ''
  for await (const chunk of socket) {
    answers += chunk
    if (answers.includes('RECEIPT')) return
  }
  throw new Error(`the message was not stored: ${answers}`)
}

/** Asks for the route of the topic `t`, as a 5.x client does first. */
function queryRoute(port) {
  return new Promise((resolve) => {
    const session = connect(`http://127.0.0.1:${port}`).on('close', resolve).on('error', resolve)
    const call = session.request({
      ...{ ':method': 'POST', ':path': '/apache.rocketmq.v2.MessagingService/QueryRoute' },
      ...{ 'content-type': 'application/grpc', 'x-mq-client-id': 'code-cache' },
    })
    call.on('error', resolve).on('close', () => session.close())
    call.resume().end(Buffer.from('00000000050a03120174', 'hex'))
  })
}

/** Asks for the topic `t`, as a Kafka client does first. */
async function describeTopic(port) {
  const client = new TestKafkaClient(await machine.net.connect({ host: '127.0.0.1', port }, 10_000))
  await client.ask(ApiVersions, {})
  await client.ask(Metadata, { topics: [{ name: 't' }] })
  client.close()
}

/** Runs a function without its standard output. */
async function silently(run) {
  const { write } = process.stdout
  process.stdout.write = () => true
  try {
    await run()
  } finally {
    process.stdout.write = write
  }
}

function keep(script, file) {
  writeFileSync(file, codeCacheOf(new URL(file.href.replace(/cache$/, 'cjs')), script))
  // the program creates files for its own user only
  chmodSync(file, 0o644)
}

await runs[what]()
