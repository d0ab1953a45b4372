// Measures every turn of the event loop of a broker with 50,000 topics, 5,000 groups and 300,000
// offsets, while a quiet client in another process sends a message every 20 ms. Each load runs
// alone for --secs, then all run together. Limits: 99.9 % of the turns below 20 ms, the longest below
// 40 ms, the slowest send below 50 ms. The exit code is 1 if one is exceeded.
//
// --loads    some of: topics, commits, saving, checkpoints, retention, metrics, whole-tables, sql,
//            batches, accounts, pops, members, large-messages; only if named: timers, redeliveries,
//            transactions, failures, each with --burst messages; every-topic (a message in --used-queues
//            queues of each topic); silence (a tenth of --burst clients and their locks expire);
//            lists (requests with thousands of entries); wide-topic (requests about 65,536 queues)
// --setup    single, slave (a master and its slave) or raft (a group of three)
// --cpu      judges turns by their CPU time, for a busy machine
// --profile  names the code of the longest turns
// --quick    a tenth of each size, and short loads

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { getPriority, setPriority, tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { reportLimits } from './measure/limits.ts'
import { describeMachine, givenOptions, machineLine } from './measure/machine.ts'
import { logProgress } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { interrupted, pause } from './peer/interruption.ts'
import { runProgram } from './peer/server-processes.ts'
import { connectTo } from './turns/bench-client.ts'
import { BURSTS } from './turns/bursts.ts'
import { LARGE_MESSAGES, LOADS } from './turns/loads.ts'
import { ProbedBrokers, SETUPS } from './turns/probed-brokers.ts'
import type { QuietSend } from './turns/quiet-client.ts'
import { fillTables, QUEUES, type Sizes } from './turns/tables.ts'
import { machineMs } from './turns/turn-record.ts'
import { type Phase, TAKE_OVER, turnsReport } from './turns/turns-report.ts'

const { values: options } = parseArgs({
  options: {
    loads: { type: 'string', default: Object.keys(LOADS).join(',') },
    setup: { type: 'string', default: 'single' },
    cpu: { type: 'boolean', default: false },
    profile: { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
    secs: { type: 'string' },
    topics: { type: 'string' },
    groups: { type: 'string' },
    offsets: { type: 'string' },
    accounts: { type: 'string' },
    'pop-queues': { type: 'string' },
    members: { type: 'string' },
    burst: { type: 'string' },
    'used-queues': { type: 'string' },
    'store-dir': { type: 'string', default: tmpdir() },
    write: { type: 'string' },
  },
})

/** All loads together run this many times as long as one alone. */
const TOGETHER_FACTOR = 6
const TABLE_FILES = ['topics.json', 'subscriptionGroup.json', 'consumerOffset.json']
const WARNINGS_MAX = 10

const ALL_LOADS = { ...LOADS, ...BURSTS }

const roundsByLoad = new Map<string, number>()
const failures = new Set<string>()

await runProgram(async () => {
  const names = options.loads.split(',')
  const setup = SETUPS.find((each) => each === options.setup)
  if (!setup) throw new RangeError(`--setup must be one of ${SETUPS.join(', ')}, got "${options.setup}"`)
  if (!names.every((name) => Object.hasOwn(ALL_LOADS, name)))
    throw new RangeError(
      `--loads must be some of ${Object.keys(ALL_LOADS).join(', ')}, got "${options.loads}"`,
    )
  const sizes: Sizes = {
    topics: sizeOf('topics', 50_000),
    groups: sizeOf('groups', 5000),
    offsets: sizeOf('offsets', 300_000),
    accounts: names.includes('accounts') ? sizeOf('accounts', 10_000) : 0,
    popQueues: sizeOf('pop-queues', 1000),
    members: sizeOf('members', 300),
    burst: sizeOf('burst', 100_000),
    usedQueues: Math.min(sizeOf('used-queues', 1), QUEUES),
  }
  const loadMs = 1000 * sizeOf('secs', 3)
  const target = new ReportTarget(options, setup === 'single' ? 'turns' : `turns-${setup}`)
  const machine = machineLine(describeMachine(`npm run bench -- turns ${givenOptions()}`))
  const brokers = new ProbedBrokers({
    setup,
    storeParent: options['store-dir'],
    accounts: sizes.accounts,
    isProfiled: options.profile,
  })
  await brokers.start()
  const about = `${sizes.topics} topics, ${sizes.groups} groups, ${sizes.offsets} offsets, ${sizes.accounts} accounts`
  logProgress(`creating ${about}`)
  const connection = await connectTo(brokers.master.listenPort)
  await fillTables(connection, sizes).finally(() => connection.close())

  const beganMs = Date.now()
  const { phases, sends } = await measure(brokers, names, sizes, loadMs)
  const written = TABLE_FILES.filter((name) => brokers.writtenMs(name) > beganMs)
  if (sends.some(({ isStored }) => !isStored)) failures.add('the broker refused sends of the quiet client')
  if ((await brokers.routedMaster()) !== brokers.master) failures.add('the master has changed')
  else if (setup === 'raft') phases.push(await takeOver(brokers))
  for (const line of brokers.logLines(/\b(warn|error)\b/i).slice(0, WARNINGS_MAX))
    logProgress(line.slice(0, 300))
  const records = await brokers.endRecords()
  const { text, checks } = turnsReport(
    { phases, records, sends, failures: [...failures] },
    options.cpu ? 'cpuMs' : 'wallMs',
  )
  target.write(
    `${machine}\n\n${about}. Written during the loads: ${written.join(', ') || 'no table'}.\n\n${text}`,
  )
  await reportLimits('turns', checks)
})

function sizeOf(name: keyof typeof options, full: number): number {
  const size = Number(options[name] ?? (options.quick ? Math.ceil(full / 10) : full))
  if (Number.isInteger(size) && size > 0) return size
  throw new RangeError(`--${name} must be a whole number above 0, got "${options[name]}"`)
}

async function measure(
  brokers: ProbedBrokers,
  names: readonly string[],
  sizes: Sizes,
  loadMs: number,
): Promise<{ phases: Phase[]; sends: QuietSend[] }> {
  const quiet = fork(new URL('turns/quiet-client.js', import.meta.url), [`${brokers.master.listenPort}`])
  const ended = new AbortController()
  quiet.once('close', () => ended.abort(new Error('the quiet client has ended')))
  const phases: Phase[] = []
  const runPhase = async (name: string, loads: readonly string[], durationMs: number): Promise<void> => {
    logProgress(`load: ${name}`)
    const beginMs = machineMs()
    const rounds = await Promise.all(loads.map((load) => repeat(load, brokers, sizes, beginMs + durationMs)))
    phases.push({ name, beginMs, endMs: machineMs(), rounds: rounds.reduce((sum, each) => sum + each, 0) })
  }
  try {
    await once(quiet, 'message', { signal: ended.signal })
    // real clients have machines of their own: the loads must not take a core from the broker
    setPriority(Math.min(getPriority() + 19, 19))
    brokers.beginRecords()
    // the start of a profile is a long turn
    await pause(options.profile ? 3000 : 200)
    const counted = names.filter((name) => name !== LARGE_MESSAGES)
    for (const name of counted) await runPhase(name, [name], loadMs)
    const repeated = counted.filter((name) => !Object.hasOwn(BURSTS, name))
    if (repeated.length > 1) await runPhase('all together', repeated, TOGETHER_FACTOR * loadMs)
    if (options.setup === 'slave') {
      const beginMs = machineMs()
      await brokers.addSlave()
      phases.push({ name: 'new slave', beginMs, endMs: machineMs(), rounds: 1 })
    }
    if (names.includes(LARGE_MESSAGES)) await runPhase(LARGE_MESSAGES, [LARGE_MESSAGES], loadMs)
    ended.signal.throwIfAborted()
    quiet.send('end')
    const [sends] = await once(quiet, 'message', { signal: ended.signal })
    return { phases, sends }
  } finally {
    quiet.kill()
  }
}

async function takeOver(brokers: ProbedBrokers): Promise<Phase> {
  logProgress(`load: ${TAKE_OVER}`)
  const beginMs = machineMs()
  const rounds = await brokers.replaceLeader()
  if (rounds > 1) failures.add(`${rounds} members have become the leader, one after the other`)
  return { name: TAKE_OVER, beginMs, endMs: machineMs(), rounds }
}

/** @returns the number of rounds that the load has completed */
async function repeat(name: string, brokers: ProbedBrokers, sizes: Sizes, endMs: number): Promise<number> {
  const load = ALL_LOADS[name]
  const connection = await connectTo(brokers.master.listenPort)
  const first = roundsByLoad.get(name) ?? 0
  let round = first
  try {
    for (; load && machineMs() < endMs; round++) {
      await load.run({ connection, brokers, sizes, round })
      await pause(Math.max(Math.min(load.pauseMs, endMs - machineMs() + 1), 0))
    }
  } catch (error) {
    if (interrupted.aborted) throw error
    failures.add(`${name}: ${error instanceof Error ? error.message : error}`)
  } finally {
    connection.close()
  }
  roundsByLoad.set(name, round)
  return round - first
}
