// One server writes a store and another one continues with the same files, in both directions.
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { javaProgram } from './java-program.mjs'
import { projectDir } from './places.mjs'
import { runToEnd } from './processes.mjs'
import { runProgram } from './program.mjs'
import { Target } from './targets.mjs'

const PROGRAM_MS_MAX = 600_000

/**
 * Writer and reader by target. RocketMQ reading its own store shows that the checks are correct.
 */
const pairs = {
  ternmq: [
    { writer: 'ternmq', reader: 'rocketmq' },
    { writer: 'rocketmq', reader: 'ternmq' },
  ],
  rocketmq: [{ writer: 'rocketmq', reader: 'rocketmq' }],
}

/** How the writer is stopped before the reader starts. */
const ends = {
  stopped: (target) => target.stop(),
  killed: (target) => target.kill(),
}

export async function runStorePairs({ name, dir, kind, isShort, report }) {
  for (const { writer, reader } of pairs[kind]) {
    for (const end of isShort ? ['killed'] : Object.keys(ends)) {
      const suite = `${name}-${writer}-${end}-${reader}`
      try {
        await runPair({ suite, dir: join(dir, suite), writer, reader, end, report })
      } catch (error) {
        report.fail(`${suite} target`, error.message)
      }
    }
  }
}

async function runPair({ suite, dir, writer, reader, end, report }) {
  await mkdir(dir, { recursive: true })
  const isWritten = await onTarget({ suite, dir, kind: writer, program: 'store-write', end, report })
  if (!isWritten) return report.fail(`${suite} read`, 'not run, because writing the store failed')
  if (writer === 'rocketmq') await report.check(`${suite} store-check`, () => onStopped(dir))
  await onTarget({ suite, dir, kind: reader, program: 'store-read', end: 'killed', report })
}

/**
 * Runs `ternmq store` on the store of the stopped writer: checks it, and rebuilds queues and index
 * in a copy.
 */
async function onStopped(dir) {
  const [store, copy] = [join(dir, 'store'), join(dir, 'copy')]
  const run = (command, ...args) =>
    runToEnd({
      name: 'store',
      command,
      args,
      cwd: dir,
      logFile: join(dir, 'store.log'),
      limitMs: PROGRAM_MS_MAX,
    })
  const ternmq = async (...words) =>
    JSON.parse(
      await run(process.execPath, join(projectDir, 'dist/program/main.js'), 'store', ...words, '--json'),
    )
  try {
    const before = await ternmq('check', store)
    if (!before.some(({ messages }) => messages > 0)) throw new Error('the store has no messages')
    // sparse files
    await run('cp', '-r', '--sparse=always', store, copy)
    await ternmq('rebuild', copy, '--yes')
    const after = await ternmq('check', copy)
    if (JSON.stringify(after) !== JSON.stringify(before)) throw new Error('the rebuilt copy differs')
  } finally {
    await rm(copy, { recursive: true, force: true })
  }
}

async function onTarget({ suite, dir, kind, program, end, report }) {
  const target = await Target.start({ kind, dir: join(dir, program), storeDir: join(dir, 'store') })
  // A clean stop writes all offsets to their file. Before a kill the program waits until they are
  // written.
  const traits =
    end === 'killed'
      ? { ...target.traits, offsetsFile: join(dir, 'store/config/consumerOffset.json') }
      : target.traits
  const checks = [join(dir, 'manifest')]
  try {
    return await runProgram({
      ...javaProgram({ module: 'client5', serialization: 'JSON', program, dir, target, traits, checks }),
      suite,
      logFile: join(dir, `${program}.log`),
      limitMs: PROGRAM_MS_MAX,
      target,
      report,
    })
  } finally {
    await ends[end](target)
  }
}
