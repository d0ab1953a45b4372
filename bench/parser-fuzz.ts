// Sends changed frames to each gateway of a broker in a container of 256 MiB, beside the quiet clients of
// `noisy-neighbour`. Fails if the broker dies, logs an error or does not start again, or if a quiet client notices.

import { setMaxListeners } from 'node:events'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { expectExit } from '../test/harness/report.ts'
import { type LimitCheck, reportLimits } from './measure/limits.ts'
import { logProgress } from './measure/report.ts'
import { runTrial } from './noisy-neighbour/trial.ts'
import { missedGoals, progressOf } from './noisy-neighbour/trial-result.ts'
import { amqp, amqp10 } from './parser-fuzz/amqp-frames.ts'
import type { Corpus } from './parser-fuzz/corpus.ts'
import { fuzzLoad } from './parser-fuzz/fuzz-load.ts'
import { openwire, stomp } from './parser-fuzz/jms-frames.ts'
import { kafka } from './parser-fuzz/kafka-frames.ts'
import { mqtt } from './parser-fuzz/mqtt-frames.ts'
import { grpc, rocketmq } from './parser-fuzz/rocketmq-frames.ts'
import { interrupted } from './peer/interruption.ts'
import { runProgram } from './peer/server-processes.ts'

const CORPORA: Readonly<Record<string, Corpus>> = {
  rocketmq,
  grpc,
  kafka,
  amqp,
  amqp10,
  mqtt,
  stomp,
  openwire,
}

const help = `npm run bench -- parser-fuzz [options]
  --only a,b         some of ${Object.keys(CORPORA).join(', ')} (default: all)
  --seconds 45       duration for each gateway
  --seed TEXT        repeats the bytes of an earlier run (default: the time)
  --from 0           number of the first connection
  --count N          ends after so many connections. With --from, it finds the connection that causes a failure
  --program FILE     tests another build (default: dist/program/main.js)
`

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: Object.keys(CORPORA).join(',') },
    seconds: { type: 'string', default: '45' },
    seed: { type: 'string', default: String(Date.now()) },
    from: { type: 'string', default: '0' },
    count: { type: 'string', default: 'Infinity' },
    program: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

const SHOWN_ERRORS = 5

if (options.help) process.stdout.write(help)
else {
  await runProgram(main)
  expectExit()
}

async function main(): Promise<void> {
  // each pause of a connection listens for Ctrl+C
  setMaxListeners(0, interrupted)
  const { seed } = options
  const plan = {
    seed,
    from: Number(options.from),
    countMax: Number(options.count),
    seconds: Number(options.seconds),
  }
  if (!(plan.from >= 0 && plan.countMax > 0 && plan.seconds > 0))
    throw new RangeError('--from must be at least 0, and --count and --seconds must be above 0')
  const trial = {
    limitMiB: 256,
    replicas: 1,
    storeParent: tmpdir(),
    cpuSMax: Number.POSITIVE_INFINITY,
  } as const
  const checks: LimitCheck[] = []
  for (const name of options.only.split(',')) {
    const corpus = CORPORA[name]
    if (!corpus)
      throw new RangeError(`--only must be some of ${Object.keys(CORPORA).join(', ')}, got "${name}"`)
    const result = await runTrial(name, fuzzLoad(corpus, plan), {
      ...trial,
      ...(options.program && { main: options.program }),
    })
    const errors = [...new Set(result.errors)].slice(0, SHOWN_ERRORS)
    const missed = [...missedGoals(result, false), ...errors]
    logProgress(progressOf({ ...result, errors: [] }, missed))
    checks.push({ name: `${name} (--seed ${seed})`, text: missed.join('\n'), isPassed: missed.length === 0 })
  }
  await reportLimits('parser-fuzz', checks)
}
