// Checks the layout of the command line. Runs each command in tmux at 80 and 160 columns against a
// broker that it starts, prints the output, and fails if a table is wider than the terminal. Needs
// tmux:
//     npm run test:terminal -- [words of a command ...]

import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { BrokerProcess } from '#ternmq/test/harness/broker-process.ts'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { runSuite } from '#ternmq/test/harness/report.ts'
import { MAIN } from '#ternmq/test/harness/server-process.ts'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { connect, Reject } from '../../dist/client/index.js'

const WIDTHS = [80, 160]
const HEIGHT = 400
const COMMAND_MS_MAX = 30_000
const socket = `ternmq-${process.pid}`

/** All commands that print tables, fields, a progress bar or help. */
const commands = [
  '--help',
  'help all',
  'topic create --help',
  'topic list --groups',
  'topic route orders',
  'topic status orders',
  'topic allocate orders client-1,client-2',
  'group list',
  'group config billing',
  'group progress billing',
  'group clients billing',
  'group producers',
  'message print orders',
  'message find orders order-1',
  'message at orders broker-a 0 0',
  'message entries orders',
  'message probe orders --count 4',
  'message get orders 00000000000000000000000000000000',
  'offset show billing orders',
  'offset reset billing orders --to earliest --preview',
  'offset reset billing orders --to earliest',
  'offset changes',
  'dlq list refunds',
  'dlq redrive refunds --dry-run',
  'group rescue archive orders --rate 200',
  'broker list',
  'broker list --more',
  'broker config',
  'broker lag',
  'broker stats',
  'broker replication',
  'broker earliest orders',
  'cluster list',
  'cluster probe --count 300',
  'cluster metrics',
  'namesrv config',
  'check lag billing',
  'check brokers',
  'doctor',
  'audit orders --group billing',
  'tail orders --from 0 --max 5',
  'top --times 1 --interval-seconds 1',
  'bench load --rate 200 --seconds 2 --warm-seconds 0',
  'controller metadata 127.0.0.1:1',
  'topic status nothing',
]

const chosen = process.argv.length > 2 ? [process.argv.slice(2).join(' ')] : commands
const ending = new Ending()
// the tmux server is in a session of its own, which these signals do not reach
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => ending.run().finally(() => process.exit(130)))
await runSuite('terminal', async (report) => {
  if (spawnSync('tmux', ['-V']).error) return report.skip('layout', 'tmux is not installed')
  const { namesrv } = await BrokerProcess.start(ending)
  // the tmux server ends with its last session
  tmux('-f', '/dev/null', 'new-session', '-d', 'sleep', '600')
  ending.after(() => tmux('kill-server'))
  const client = await connect({ namesrv })
  ending.after(() => client.close())
  await fill(client)
  for (const width of WIDTHS)
    for (const command of chosen)
      await report.check(`${command}, ${width} columns`, () => show(namesrv, command, width))
})
await ending.run()

/**
 * Creates messages of different lengths, and three groups: one without lag, one with dead letters,
 * one with a large lag.
 */
async function fill(client) {
  await client.admin.createTopic({ topic: 'orders', queueCount: 2 })
  await eventually(async () => (await client.admin.queues('orders')).length === 2)
  const producer = client.sequencedProducer()
  const texts = [
    'short',
    `{"order":1,"text":"${'long '.repeat(40)}"}`,
    '订单 已创建 ✓',
    'colour \u001b[31mred\u001b[0m',
  ]
  for (const [i, body] of texts.entries())
    await producer.send({
      topic: 'orders',
      body,
      tag: 'created',
      keys: [`order-${i}`, 'shop-with-a-long-name'],
    })
  await drain(client, { group: 'archive', topic: 'orders' }, 4)
  for (let i = 0; i < 200; i++)
    await producer.send({ topic: 'orders', body: `more ${i}`, keys: `order-${i}` })
  await drain(client, { group: 'refunds', topic: 'orders' }, 204, () => {
    throw new Reject('no')
  })
  const staying = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' })
  void staying.run(() => undefined)
  await staying.start()
}

async function drain(client, options, count, handler = () => undefined) {
  const consumer = client.consumer({ ...options, from: 'earliest' })
  let seen = 0
  await new Promise((resolve) => {
    void consumer.run((message) => {
      if (++seen === count) resolve()
      return handler(message)
    })
  })
  await consumer.close()
}

/** Prints the terminal output of a command, whose lines must not wrap. */
function show(namesrv, command, width) {
  const session = `s${width}`
  const line = `NAMESRV_ADDR=${namesrv} ${process.execPath} ${MAIN} ${command}; tmux -L ${socket} wait-for -S done; sleep 60`
  tmux('new-session', '-d', '-s', session, '-x', width, '-y', HEIGHT, 'sh', '-c', line)
  tmux('wait-for', 'done')
  // -J joins wrapped lines
  const shown = tmux('capture-pane', '-p', '-J', '-t', session).trimEnd()
  tmux('kill-session', '-t', session)
  process.stdout.write(`${'─'.repeat(width)}\n$ ternmq ${command}\n${shown}\n`)
  const tooLong = shown.split('\n').filter((each) => each.trimEnd().length > width && !isOneLine(each))
  assert.deepEqual(tooLong, [], `these lines wrap:\n${tooLong.join('\n')}`)
}

/** A message, and the status that a monitoring system reads from `check`, must stay in one line. */
function isOneLine(line) {
  return /@\d+ \d{4}-\d\d-\d\d |^(OK|WARNING|CRITICAL): .* \| /.test(line)
}

function tmux(...words) {
  return execFileSync('tmux', ['-L', socket, ...words.map(String)], {
    encoding: 'utf8',
    timeout: COMMAND_MS_MAX,
  })
}
