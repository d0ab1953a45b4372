// Measures the CPU time of the summaries that the dashboard refreshes, with 10,000 topics, 50,000 queues and
// 2,000 groups that have offsets in all of them. The caller runs in this process, as it does in a broker
// that serves the dashboard. The overview is measured last, with 10,000 AMQP queues and 100,000 offline MQTT sessions
// added, of which each has a message.

import { once } from 'node:events'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { callOf } from '#ternmq/admin/calls/call.ts'
import { callVerb } from '#ternmq/admin/calls/call-verb.ts'
import type { ApiVerb } from '#ternmq/admin/calls/offers.ts'
import { mapConcurrently } from '#ternmq/admin/cluster/many-requests.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { type Client, connect } from '#ternmq/client/index.ts'
import { amqpCalls } from '#ternmq/modules/amqp/admin/calls.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { DIALECTS } from '#ternmq/server/dialects.ts'
import { loadModuleTools } from '#ternmq/server/offers.ts'
import { offerNamed } from '#ternmq/server/test-kit/test-requests.ts'
import { freePorts } from '../test/harness/free-ports.ts'
import { expectCount, GrownServer, topicOf } from './growth/grown-server.ts'
import { poll } from './peer/interruption.ts'
import { runProgram } from './peer/server-processes.ts'

const [TOPICS, QUEUES, GROUPS] = [10_000, 5, 2000]
const [AMQP_QUEUES, SESSIONS] = [10_000, 100_000]
const REPEATS = 10
const CPU_MS_MAX = 300

/** The verbs with the number of their rows. That of the overview is its backlog without the topics. */
const VERBS = [
  ['group summary', GROUPS],
  ['topic summary', TOPICS],
  ['cluster problems', 20],
  ['cluster overview', AMQP_QUEUES + SESSIONS],
] as const

const help = `npm run bench -- reports [options]
  --used N             topics with an unread message in each queue (default: 2000; at most ${TOPICS})
  --store-dir DIR      folder on the disk to use (default: the folder for temporary files)
`

const { values: options } = parseArgs({
  options: {
    used: { type: 'string', default: '2000' },
    'store-dir': { type: 'string', default: tmpdir() },
    help: { type: 'boolean', default: false },
  },
})

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  const used = Number(options.used)
  if (!Number.isInteger(used) || used < 20 || used > TOPICS)
    throw new RangeError(`--used must be from 20 to ${TOPICS}, got "${options.used}"`)
  const { broker: mqttPort, http: amqpPort } = await freePorts()
  const flags = ['--mqtt-listen-port', String(mqttPort), '--amqp-listen-port', String(amqpPort)]
  const server = await GrownServer.start(options['store-dir'], flags)
  await fill(server, used)
  await using client = await connect({ namesrv: server.namesrv })
  process.stdout.write(
    '| verb | first call: broker + caller, CPU ms | later calls | slowest other request, ms |\n|---|---|---|---|\n',
  )
  for (const [words, rowCount] of VERBS) {
    const isOverview = words === 'cluster overview'
    if (isOverview) await fillOthers(server, mqttPort)
    const call = (): Promise<void> => run(client, words, rowCount + (isOverview ? used * QUEUES : 0))
    const [first, later] = [await cpuOf(server, call, 1), await cpuOf(server, call, REPEATS)]
    const slowestMs = await slowestRequestMs(server, words)
    process.stdout.write(
      `| \`${words}\` | ${first.join(' + ')} | ${later.join(' + ')} | ${slowestMs.toFixed(1)} |\n`,
    )
    if (later[0] + later[1] > CPU_MS_MAX) process.exitCode = 1
  }
  await server.stop()
}

async function fill(server: GrownServer, used: number): Promise<void> {
  await server.growTopics(TOPICS, QUEUES)
  const groupOf = (index: number): string => `grown-group-${index % GROUPS}`
  const indexes = Array.from({ length: TOPICS }, (_, index) => index)
  await mapConcurrently(indexes.slice(0, GROUPS), (index) =>
    server.ask(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, { groupName: groupOf(index) }),
  )
  await mapConcurrently(indexes, async (index) => {
    const [consumerGroup, topic] = [groupOf(index), topicOf(index)]
    for (let queue = 0; queue < QUEUES; queue++) {
      const queueId = String(queue)
      const send = { a: 'bench', b: topic, c: 'TBW102', d: '1', e: queueId, f: '0', g: '1', h: '0' }
      if (index < used) await server.ask(RequestCode.SEND_MESSAGE_V2, send, Buffer.alloc(128, 'a'))
      await server.ask(RequestCode.UPDATE_CONSUMER_OFFSET, {
        consumerGroup,
        topic,
        queueId,
        commitOffset: '0',
      })
    }
  })
}

async function fillOthers(server: GrownServer, mqttPort: number): Promise<void> {
  const names = (length: number): string[] => Array.from({ length }, (_, index) => `grown-${index}`)
  await mapConcurrently(names(AMQP_QUEUES), async (queue) => {
    await server.ask(amqpCalls.TERN_CREATE_QUEUE.code, { vhost: '/', queue })
    await server.ask(amqpCalls.TERN_CREATE_BINDING.code, {
      vhost: '/',
      exchange: 'amq.fanout',
      destination: queue,
      kind: 'queue',
    })
  })
  await server.command('exchange', 'send', 'amq.fanout', 'x')
  await mapConcurrently(names(SESSIONS), async (clientId) => {
    // the broker closes a connection without requests after two minutes
    if (clientId.endsWith('000')) await server.connection.maxOffset(topicOf(0), 0)
    await leaveSession(mqttPort, clientId)
  })
  await server.command('mqtt', 'send', 'all', 'x')
  const hasAll = async (): Promise<boolean> =>
    !(
      await server.command('session', 'list', '--sort', 'backlog', '--skip', String(SESSIONS - 1), '--json')
    ).match(/"backlog": ?0/)
  await poll(hasAll, { what: 'the message in all sessions', withinMs: 120_000, everyMs: 1000 })
}

/** Sends CONNECT without a clean session, SUBSCRIBE to `all` with QoS 1, and DISCONNECT of MQTT 3.1.1 at once. */
async function leaveSession(port: number, clientId: string): Promise<void> {
  const { length } = clientId
  const login = [
    0x10,
    12 + length,
    0,
    4,
    ...Buffer.from('MQTT'),
    4,
    0,
    0,
    0,
    0,
    length,
    ...Buffer.from(clientId),
  ]
  const socket = createConnection(port, '127.0.0.1').resume()
  socket.write(Buffer.from([...login, 0x82, 8, 0, 1, 0, 3, ...Buffer.from('all'), 1, 0xe0, 0]))
  await once(socket, 'close')
}

async function run(client: Client, words: string, rowCount: number): Promise<void> {
  const { signal } = new AbortController()
  const context = {
    client,
    user: undefined,
    dialects: DIALECTS,
    modules: loadModuleTools,
    clock: new RealClock(),
    signal,
    reach: async () => undefined,
  }
  const result = await callVerb(callOf(offerNamed(words) as ApiVerb, {}), context)
  const rows = (result.rows ?? []).filter(({ group, topic }) => String(group ?? topic).startsWith('grown-'))
  expectCount(`rows of ${words}`, Number(result.record?.backlog ?? rows.length), rowCount)
  JSON.stringify(result)
}

/** @returns CPU time of the broker and of the caller, for one call */
async function cpuOf(
  server: GrownServer,
  call: () => Promise<void>,
  times: number,
): Promise<[number, number]> {
  let callerUs = 0
  const { brokerCpuMs } = await server.costOf(async () => {
    const before = process.cpuUsage()
    for (let count = 0; count < times; count++) await call()
    const { system, user } = process.cpuUsage(before)
    callerUs = system + user
  })
  return [Math.round(brokerCpuMs / times), Math.round(callerUs / 1000 / times)]
}

/** The slowest of small requests while the command runs in another process. It needs a quiet machine. */
async function slowestRequestMs(server: GrownServer, words: string): Promise<number> {
  let isRunning = true
  const command = server.command(...words.split(' ')).finally(() => {
    isRunning = false
  })
  let slowestMs = 0
  while (isRunning) {
    const beganMs = performance.now()
    await server.connection.maxOffset(topicOf(0), 0)
    slowestMs = Math.max(slowestMs, performance.now() - beganMs)
  }
  await command
  return slowestMs
}
