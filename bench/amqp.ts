// Measures queues over AMQP 0-9-1: messages, connections and queues beside RabbitMQ, and large states of TernMQ alone.
// The part `leader` needs about 15 GiB of disk space.
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { buildLoad } from './amqp/amqp-load.ts'
import { type AmqpResult, amqpReport, type Bench, isAmqpResult } from './amqp/amqp-result.ts'
import { measureDisk } from './amqp/disk-use.ts'
import { measureFootprint } from './amqp/footprint.ts'
import { measureBacklog, measureMillion } from './amqp/large-states.ts'
import { measureLeaderKills } from './amqp/leader-kills.ts'
import { measureMessages } from './amqp/messages.ts'
import { STARTS } from './amqp/servers.ts'
import { measureAndReport, reportOptions } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { runProgram } from './peer/server-processes.ts'

const PARTS = {
  messages: measureMessages,
  footprint: measureFootprint,
  million: measureMillion,
  backlog: measureBacklog,
  disk: measureDisk,
  leader: measureLeaderKills,
} as const
const QUICK_DIVISOR = 10

const help = `npm run bench -- amqp [options]
  --only a,b         default: ${Object.keys(PARTS)}
  --servers a,b      for messages and footprint (default: ternmq,rabbitmq)
  --runs 3           windows, fresh servers or restarts. The leader is killed twice per run
  --quick            one run with a tenth of the sizes: a trial, not a measurement
  --store-dir DIR    folder on the disk to use (default: the folder for temporary files)
  --write FILE       writes the report between <!-- bench:amqp --> and <!-- /bench:amqp -->
  --from FILE        reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: Object.keys(PARTS).join(',') },
    servers: { type: 'string', default: 'ternmq,rabbitmq' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
    'store-dir': { type: 'string', default: tmpdir() },
    ...reportOptions,
  },
})

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, { section: 'amqp', measure, isResult: isAmqpResult, report: amqpReport })
}

async function measure(): Promise<string> {
  const [parts, labels] = [chosen('only', PARTS), chosen('servers', STARTS)]
  buildLoad()
  const file = beginResults('amqp')
  const bench: Bench = {
    labels,
    runs: Number(options.runs ?? (options.quick ? 1 : 3)),
    storeParent: options['store-dir'],
    scaled: (full) => (options.quick ? full / QUICK_DIVISOR : full),
    note(label, figure, value, goal = '') {
      const result: AmqpResult = { record: 'amqp', label, figure, value, goal }
      appendRecord(file, result)
      logProgress(`${label} ${figure}: ${value.toFixed(2)}`)
    },
  }
  for (const part of parts) await PARTS[part](bench)
  return file
}

function chosen<Name extends string>(
  option: 'only' | 'servers',
  known: Readonly<Record<Name, unknown>>,
): Name[] {
  const names = options[option].split(',')
  if (names.every((name): name is Name => Object.hasOwn(known, name))) return names
  throw new RangeError(`--${option} must be some of ${Object.keys(known)}, got ${options[option]}`)
}
