// CPU time of short commands, and of a process that creates a test broker, compared with that of
// Node.js itself in the same run.
//
// Starts a server with ten topics, and runs each command and `node -e 0` in turn. A shell reports
// the CPU time of its child processes. Other work on the machine only adds to it, also on the host
// of a virtual machine: therefore the smallest time counts, and more rounds follow while a limit is
// exceeded. Fails if a command takes more than four times as long as `node -e 0`, or a test broker
// more than nine times. Takes 15 to 120 s.

import { execFileSync } from 'node:child_process'
import { startCluster } from '../test/harness/cluster.ts'
import { type LimitCheck, reportLimits } from './measure/limits.ts'

/** Largest CPU time of a command, in times that of `node -e 0`. */
const RATIO_MAX = 4

/** The same for a process that loads the broker and starts one. */
const TEST_BROKER_RATIO_MAX = 9

const ROUNDS = 25
const ROUNDS_MAX = 200

const PROGRAM = 'dist/program/main.js'

const testBroker =
  "const { createTestBroker } = await import('ternmq/testing'); await (await createTestBroker()).close()"

const commands: readonly (readonly string[])[] = [
  ['-e', '0'],
  [PROGRAM, '--version'],
  [PROGRAM, '--help'],
  [PROGRAM, 'topic', 'list'],
  [PROGRAM, 'message', 'send', 'topic-0', 'hello'],
  ['--input-type=module', '--eval', testBroker],
]

const times = commands.map(() => Number.POSITIVE_INFINITY)
const cluster = await startCluster({ shape: 'single' })
try {
  process.env.NAMESRV_ADDR = cluster.namesrv
  // Node.js reads these certificates at each start, which would hide the cost of the commands
  delete process.env.NODE_EXTRA_CA_CERTS
  for (let topic = 0; topic < 10; topic++)
    execFileSync(process.execPath, [PROGRAM, 'topic', 'create', `topic-${topic}`], { stdio: 'ignore' })
  const hasFailure = (): boolean => checksOf(times).some(({ isPassed }) => !isPassed)
  for (let round = 0; round < ROUNDS || (hasFailure() && round < ROUNDS_MAX); round++) {
    for (const [index, command] of commands.entries())
      times[index] = Math.min(times[index] ?? Number.NaN, cpuMsOf(command))
  }
} finally {
  await cluster.close()
}
await reportLimits('commands', checksOf(times))

/** Compares the times of `commands` with their limits. The first one is that of `node -e 0`. */
function checksOf([nodeMs = Number.NaN, ...others]: readonly number[]): LimitCheck[] {
  return others.map((ms, index) => {
    const [program, ...words] = commands[index + 1] ?? []
    const ratioMax = program === PROGRAM ? RATIO_MAX : TEST_BROKER_RATIO_MAX
    return {
      name: program === PROGRAM ? `ternmq ${words.join(' ')}` : 'first test broker',
      text: `${ms.toFixed(0)} ms of CPU, ${(ms / nodeMs).toFixed(2)} times that of node -e 0 (limit: ${ratioMax})`,
      isPassed: ms <= nodeMs * ratioMax,
    }
  })
}

/**
 * Runs a command of Node.js. Returns its CPU time, which bash prints as `0m0.081s 0m0.012s` for its child
 * processes. Other shells round both figures down to 10 ms, which is half of the time of `node -e 0`.
 */
function cpuMsOf(command: readonly string[]): number {
  const script = '"$@" > /dev/null && LC_ALL=C && times'
  const output = execFileSync('bash', ['-c', script, 'bash', process.execPath, ...command], {
    encoding: 'utf8',
  })
  const ofChildren = output.trim().split('\n').at(-1) ?? ''
  const times = [...ofChildren.matchAll(/(\d+)m([\d.]+)s/g)]
  return times.reduce(
    (sum, [, minutes, seconds]) => sum + Number(minutes) * 60_000 + Number(seconds) * 1000,
    0,
  )
}
