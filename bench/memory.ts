// Measures the memory of a broker while hundreds of clients stop in the middle of a request, do not
// read their responses, or send large messages at once. Each load gets a new broker with default
// settings. A quiet client in another process sends a message every 20 ms. Limits: at most 400 MiB,
// at most 120 MiB more than before within seconds after the load, and the quiet client is never refused.
// The exit code is 1 if one is exceeded.
//
// --loads    some of: half-frames, unread-pulls, large-sends, pipelines, large-reads, large-batches,
//            keyed-batches, closes, grpc-floods, grpc-open-calls, grpc-half-requests, grpc-tiny-frames,
//            grpc-half-headers, grpc-unread-pongs, grpc-unread, grpc-broken
// --tls      the gRPC clients use TLS
// --setup    single, slave (a master and its slave) or raft (the load goes to a follower)
// --leader   with raft: the load goes to the leader
// --profile  logs the longest turns with their code

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { untilOrTimeout } from '../test/harness/eventually.ts'
import { type LimitCheck, reportLimits } from './measure/limits.ts'
import { describeMachine, givenOptions, machineLine } from './measure/machine.ts'
import { memoryMiB } from './measure/process-stats.ts'
import { logProgress, table } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { Crowd } from './memory/crowd.ts'
import { GRPC_LOADS } from './memory/grpc-loads.ts'
import { type Load, LOADS as REMOTING_LOADS } from './memory/loads.ts'
import { interrupted, pause } from './peer/interruption.ts'
import { runProgram } from './peer/server-processes.ts'
import { ProbedBrokers, type ProbedOptions, SETUPS } from './turns/probed-brokers.ts'
import type { QuietSend } from './turns/quiet-client.ts'
import type { Turn } from './turns/turn-record.ts'

const LOADS = { ...REMOTING_LOADS, ...GRPC_LOADS }
const USUAL_LOADS = ['half-frames,unread-pulls,large-sends,pipelines,large-reads', ...Object.keys(GRPC_LOADS)]

const { values: options } = parseArgs({
  options: {
    loads: { type: 'string', default: USUAL_LOADS.join() },
    tls: { type: 'boolean', default: false },
    setup: { type: 'string', default: 'single' },
    leader: { type: 'boolean', default: false },
    profile: { type: 'boolean', default: false },
    'store-dir': { type: 'string', default: tmpdir() },
    write: { type: 'string' },
  },
})

const PEAK_MIB_MAX = 400
/** Pools and the caches of the store stay. */
const KEPT_MIB_MAX = 120
const RETURN_MS_MIN = 4000
const RETURN_MS_MAX = 15_000

const HEAD = [
  ...['load', 'MiB before', 'peak', 'after', 'CPU ms per turn: 99 %', 'longest'],
  ...['quiet client: slowest ms', 'outcome'],
]

await runProgram(async () => {
  const setup = SETUPS.find((each) => each === options.setup)
  if (!setup) throw new RangeError(`--setup must be one of ${SETUPS.join(', ')}, got "${options.setup}"`)
  const target = new ReportTarget(options, 'memory')
  const machine = machineLine(describeMachine(`npm run bench -- memory ${givenOptions()}`))
  const rows: string[][] = []
  const checks: LimitCheck[] = []
  for (const name of options.loads.split(',')) {
    const load = Object.hasOwn(LOADS, name) ? LOADS[name] : undefined
    if (!load) throw new RangeError(`--loads must be some of ${Object.keys(LOADS).join(', ')}, got "${name}"`)
    logProgress(`load: ${name}`)
    const { cells, misses } = await measure(load, setup)
    rows.push([name, ...cells])
    checks.push({ name, text: misses.join(', '), isPassed: misses.length === 0 })
  }
  target.write(`${machine}\n\n${table(HEAD, rows)}`)
  await reportLimits('memory', checks)
})

function logLongest(turns: readonly Turn[]): void {
  const longest = turns.toSorted((one, other) => other.cpuMs - one.cpuMs).slice(0, 6)
  for (const { code = '', cpuMs } of longest) logProgress(`${cpuMs.toFixed(0)} ms: ${code}`)
}

/** @returns the cells of a row. With several brokers, they have the highest values */
async function measure(
  load: Load,
  setup: ProbedOptions['setup'],
): Promise<{ cells: string[]; misses: string[] }> {
  const brokers = new ProbedBrokers({
    ...{ setup, storeParent: options['store-dir'], accounts: 0, isProfiled: options.profile },
    keepsMessages: true,
  })
  await brokers.start()
  const { pids } = brokers
  const clientPort = options.leader ? brokers.master.listenPort : brokers.clientPort
  const mib = (field: 'VmRSS' | 'VmHWM'): number => Math.max(...pids.map((pid) => memoryMiB([pid], field)))
  const grpc = { port: await brokers.grpcPortOf(clientPort), isTls: options.tls }
  const crowd = new Crowd(clientPort, setup === 'raft' ? clientPort : brokers.namesrvPort, grpc)
  const quiet = fork(new URL('turns/quiet-client.js', import.meta.url), [`${clientPort}`])
  const ended = new AbortController()
  quiet.once('close', () => ended.abort(new Error('the quiet client has ended')))
  try {
    await once(quiet, 'message', { signal: ended.signal })
    await load.prepare?.(crowd)
    const before = mib('VmRSS')
    const leaderCount = (): number => brokers.logLines(/this member is the leader/).length
    const leadersBefore = leaderCount()
    brokers.beginRecords()
    const outcome = await load.run(crowd)
    crowd.close()
    await pause(RETURN_MS_MIN)
    ended.signal.throwIfAborted()
    quiet.send('end')
    const sends: QuietSend[] = (await once(quiet, 'message', { signal: ended.signal }))[0]
    const afterMax = before + KEPT_MIB_MAX
    await untilOrTimeout(() => mib('VmRSS') <= afterMax, {
      withinMs: RETURN_MS_MAX,
      everyMs: 200,
      signal: interrupted,
    })
    const [peak, after] = [mib('VmHWM'), mib('VmRSS')]
    const hasElected = leaderCount() > leadersBefore
    for (const line of brokers.logLines(/closed a connection|refused gRPC calls|lost the connection/))
      logProgress(line)
    const records = [...(await brokers.endRecords()).values()]
    if (options.profile) logLongest(records.flatMap(({ turns }) => turns))
    const turnsMs = records.flatMap(({ turns }) => turns.map(({ cpuMs }) => cpuMs)).sort((a, b) => a - b)
    const slowestMs = Math.max(...sends.map((send) => send.endMs - send.beginMs))
    const misses = [
      peak > PEAK_MIB_MAX && 'peak too high',
      after > afterMax && 'memory not returned',
      sends.some(({ isStored }) => !isStored) && 'quiet client refused',
      hasElected && 'election',
      outcome.isWrong === true && 'wrong outcome',
    ].filter((miss) => miss !== false)
    const figures = [
      before,
      peak,
      after,
      turnsMs[Math.floor(turnsMs.length * 0.99)],
      turnsMs.at(-1),
      slowestMs,
    ]
    return { misses, cells: [...figures.map((each = 0) => each.toFixed(0)), outcome.text] }
  } finally {
    crowd.close()
    quiet.kill()
  }
}
