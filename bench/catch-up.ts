// Measures how fast a slave catches up with a long log, and how much the clients of the master slow down
// meanwhile. Batches of 32 messages of 1 KiB fill 10 GB of log. Other clients send 2,000 messages
// per second, first alone, then while the slave copies. A plain write to the same disk shows what
// the disk can do. A slave has a machine of its own, so it gets half of the cores, and the master and
// its clients the others. Takes about 3 minutes per run and 25 GB of disk.
import {
  closeSync,
  fdatasyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeSync,
} from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { poll } from './peer/interruption.ts'
import { MeasuredServer } from './peer/measured-server.ts'
import { Remoting } from './peer/remoting.ts'
import { runServerBench } from './peer/server-bench.ts'
import { serverOptions } from './peer/server-choice.ts'
import type { ServerPlan } from './peer/server-plan.ts'
import { runProgram, type ServerCommand } from './peer/server-processes.ts'
import { buildGenerator, type GeneratorOptions, generate } from './raw/generator.ts'
import { type CatchUpResult, catchUpReport, isCatchUpResult } from './replication/catch-up-result.ts'

const help = `npm run bench -- catch-up [options]
  --mb 10000              length of the log
  --rate 2000             messages per second that other clients send
  --runs 3                runs, each with new servers
  --quick                 one run with 1,000 MB
  --servers ternmq        ternmq, rocketmq or both, comma separated
  --heap normal           heap of RocketMQ: normal, stock or small
  --store-dir DIR         folder on the disk to use (default: the folder for temporary files)
  --slave-dir DIR         folder on another disk for the slave, such as /dev/shm (default: as above)
  --shared-cores          lets all processes compete for all cores (default: taskset separates them)
  --write FILE            writes the report between <!-- bench:catch-up --> and <!-- /bench:catch-up -->
  --from FILE             reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    mb: { type: 'string' },
    rate: { type: 'string', default: '2000' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
    servers: { type: 'string', default: 'ternmq' },
    'slave-dir': { type: 'string' },
    'shared-cores': { type: 'boolean', default: false },
    ...serverOptions,
  },
})

const MB = 1_000_000
const [BATCH, BODY] = [32, 1024]
/** Approximate size of a message in the log. */
const RECORD = 1300
const DISK_BYTES = 2 * 1024 ** 3
/** Until then, the broker compiles its code for sends, and the kernel writes the log to disk. */
const WARM_S = 15
const ALONE_S = 20
const COPY_S_MAX = 500
const POLL_MS = 200
/** More than the buffers of a connection hold. A slave with so many bytes has connected again. */
const CONNECTED_BYTES = 64 * MB
const logMb = Number(options.mb ?? (options.quick ? 1000 : 10_000))

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  if (!options.from) buildGenerator()
  await runServerBench({
    name: 'catch-up',
    options,
    runs: Number(options.runs ?? (options.quick ? 1 : 3)),
    masterRole: 'ASYNC_MASTER',
    measure: measureOnce,
    isResult: isCatchUpResult,
    report: catchUpReport,
    progress: ({ aloneP99Us, copiedMbPerS, diskMbPerS, duringP99Us }) =>
      `copied ${copiedMbPerS.toFixed(0)} MB/s (disk ${diskMbPerS.toFixed(0)}), p99 of other sends ${aloneP99Us} us, then ${duringP99Us} us`,
  })
}

async function measureOnce(run: number, plan: ServerPlan): Promise<CatchUpResult> {
  const diskMbPerS = diskSpeed(plan.processes.dir)
  const slaveDir = options['slave-dir'] && mkdtempSync(join(options['slave-dir'], 'ternmq-bench-slave-'))
  if (slaveDir) moveSlave(join(plan.processes.dir, 'slave'), slaveDir)
  try {
    return await copyOnce(run, plan, diskMbPerS)
  } finally {
    if (slaveDir) rmSync(slaveDir, { recursive: true, force: true })
  }
}

async function copyOnce(run: number, plan: ServerPlan, diskMbPerS: number): Promise<CatchUpResult> {
  const [launcher, slaveLauncher] = launchers()
  const commands = plan.commands.map(
    (command, index): ServerCommand => ({
      ...command,
      argv: [...(index === plan.commands.length - 1 ? slaveLauncher : launcher), ...command.argv],
    }),
  )
  const [master, slave] = commands.slice(-2) as [ServerCommand, ServerCommand]
  const server = await MeasuredServer.start({ ...plan, commands: [...commands.slice(0, -2), master] })
  const port = await server.brokerPort()
  // an empty slave of RocketMQ would get only the last file, so each one has the first message
  plan.processes.start(slave)
  await plan.processes.awaitPort(slave, 60_000)
  await awaitLog(slave.port, 1)
  plan.processes.freeze(slave.name)
  const count = Math.ceil((logMb * MB) / (BATCH * RECORD))
  await generate({ kind: 'batch32', port, topic: 'bench_behind', queues: 4, body: BODY, count })
  const others: GeneratorOptions = {
    ...{ kind: 'json', port, topic: 'bench_others', queues: 4 },
    rate: Number(options.rate),
  }
  const alone = await generate({ ...others, warm: WARM_S, seconds: ALONE_S }, { launcher })
  const connection = await Remoting.open(port)
  const end = await connection.logEnd()
  connection.close()
  plan.processes.thaw()
  const from = await awaitLog(slave.port, CONNECTED_BYTES)
  const copying = awaitLog(slave.port, end)
  const [to, during] = await Promise.all([
    copying,
    generate({ ...others, warm: 0, seconds: COPY_S_MAX }, { launcher, until: copying }),
  ])
  await server.stop()
  return {
    record: 'catch-up',
    label: server.label,
    about: plan.about,
    run,
    logMb: end / MB,
    diskMbPerS,
    copiedMbPerS: (to.end - from.end) / MB / ((to.atMs - from.atMs) / 1000),
    aloneP99Us: alone.latencyP99Us,
    duringP99Us: during.latencyP99Us,
  }
}

/** Replaces the folder of the slave's store, which is still empty. */
function moveSlave(path: string, to: string): void {
  rmSync(path, { recursive: true, force: true })
  mkdirSync(join(to, 'store'))
  symlinkSync(to, path)
}

/** Commands that start the master with its clients, and the slave, on their cores. */
function launchers(): [master: string[], slave: string[]] {
  const cores = availableParallelism()
  if (options['shared-cores'] || cores === 1) return [[], []]
  const half = Math.ceil(cores / 2)
  return [
    ['taskset', '-c', `0-${half - 1}`],
    ['taskset', '-c', `${half}-${cores - 1}`],
  ]
}

/** Waits until the broker's log has at least this length. */
async function awaitLog(port: number, endMin: number): Promise<{ end: number; atMs: number }> {
  const broker = await Remoting.open(port)
  const reached = (): Promise<number | false> => broker.logEnd().then((end) => end >= endMin && end)
  const end = await poll(reached, { what: `log offset ${endMin}`, everyMs: POLL_MS, withinMs: 3_600_000 })
  broker.close()
  return { end, atMs: performance.now() }
}

/** Writes a file and syncs it once. */
function diskSpeed(dir: string): number {
  const path = join(dir, 'speed')
  const part = Buffer.alloc(MB, 'a')
  const file = openSync(path, 'w')
  const began = performance.now()
  for (let done = 0; done < DISK_BYTES; done += part.length) writeSync(file, part)
  fdatasyncSync(file)
  const seconds = (performance.now() - began) / 1000
  closeSync(file)
  unlinkSync(path)
  return DISK_BYTES / MB / seconds
}
