// Measures what a confirmed 1 KiB publish costs on TernMQ, RocketMQ, NATS JetStream, Kafka and
// RabbitMQ. One raw connection keeps 512 messages unconfirmed. All servers get the same load
// generator except Kafka: its client batches, so Kafka's own ProducerPerformance is used. The
// latency it reports includes queueing in the client and cannot be compared with the others. Only
// one server runs at a time: start, 12 s idle, warm-up, window. 4 servers x 3 runs x about 40 s
// take 8 minutes.
import { parseArgs } from 'node:util'
import { type Alternative, alternativeOf, alternatives } from './alternatives/alternative.ts'
import {
  type AlternativeResult,
  alternativesReport,
  isAlternativeResult,
} from './alternatives/alternative-result.ts'
import { startAlternative } from './alternatives/first-confirm.ts'
import { publishLoad } from './alternatives/publish-load.ts'
import { toolLoad } from './alternatives/tool-load.ts'
import { cpuS, memoryMiB } from './measure/process-stats.ts'
import { measureAndReport } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { pause } from './peer/interruption.ts'
import { heapOf } from './peer/rocketmq.ts'
import { serverOptions } from './peer/server-choice.ts'
import type { FlushDiskType } from './peer/server-plan.ts'
import { runProgram } from './peer/server-processes.ts'

const help = `npm run bench -- alternatives [options]
  --servers a,b          ternmq, rocketmq, nats, kafka, rabbitmq (default: all; RabbitMQ only if Debian's package is installed)
  --runs 3               starts of each server, alternating
  --secs 8 --warm 4      window and warm-up, seconds; RocketMQ's JVM is warmed up for 25 s
  --quick                one run of 3 s windows: a trial, not a measurement
  --size 1024            message size, bytes
  --window 512           maximum number of unconfirmed messages
  --sync                 confirm after a sync to disk: SYNC_FLUSH, sync_interval always, a flush per batch
  --heap normal          heap of RocketMQ: normal, stock or small
  --ternmq-command '...' see npm run bench -- --help
  --store-dir DIR        folder on the disk to measure (default: the folder for temporary files)
  --write FILE           writes the report between <!-- bench:alternatives --> and <!-- /bench:alternatives -->
  --from FILE            reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    servers: { type: 'string', default: alternatives.join(',') },
    runs: { type: 'string' },
    secs: { type: 'string' },
    warm: { type: 'string' },
    quick: { type: 'boolean', default: false },
    size: { type: 'string', default: '1024' },
    window: { type: 'string', default: '512' },
    sync: { type: 'boolean', default: false },
    ...serverOptions,
  },
})

const JVM_WARM_S = 25
const IDLE_CPU_S = options.quick ? 1 : 10
const runs = Number(options.runs ?? (options.quick ? 1 : 3))
const windowS = Number(options.secs ?? (options.quick ? 3 : 8))
const warmS = Number(options.warm ?? (options.quick ? 1 : 4))
const sizeBytes = Number(options.size)

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, {
    section: 'alternatives',
    measure,
    isResult: isAlternativeResult,
    report: alternativesReport,
  })
}

async function measure(): Promise<string> {
  const file = beginResults('alternatives')
  const flushDiskType: FlushDiskType = options.sync ? 'SYNC_FLUSH' : 'ASYNC_FLUSH'
  for (let run = 1; run <= runs; run++) {
    for (const name of options.servers.split(',')) {
      const alternative = await alternativeOf(name, {
        servers: name,
        storeParent: options['store-dir'],
        flushDiskType,
        heap: heapOf(options.heap),
        ternmqCommand: options['ternmq-command'],
      })
      const result = await measureOnce(run, alternative)
      appendRecord(file, result)
      logProgress(
        `run ${run} ${name.padEnd(9)} first confirm ${result.firstConfirmMs} ms, ` +
          `${result.messagesPerS.toFixed(0)} msgs/s, ${result.cpuUsPerMessage.toFixed(2)} us/msg`,
      )
    }
  }
  return file
}

async function measureOnce(run: number, alternative: Alternative): Promise<AlternativeResult> {
  const { processes, label, about, isJvm, loadTool } = alternative
  const body = Buffer.from(Array.from({ length: sizeBytes }, (_, i) => 97 + ((i * 7) % 26)))
  const startMs = performance.now()
  const publisher = await startAlternative(alternative, body)
  const firstConfirmMs = Math.round(performance.now() - startMs)
  const pids = () => processes.pids()
  await pause(IDLE_CPU_S * 200) // work left over from the start
  const cpuBeforeS = cpuS(pids())
  await pause(IDLE_CPU_S * 1000)
  const idleCpuPercent = ((cpuS(pids()) - cpuBeforeS) / IDLE_CPU_S) * 100
  const idleRssMiB = memoryMiB(pids(), 'VmRSS')
  const longWarmS = isJvm && !options.quick ? JVM_WARM_S : warmS
  const messages = options.quick ? 100_000 : 1_000_000
  const figures = loadTool
    ? await toolLoad({ argvFor: (n) => loadTool(n, sizeBytes), warmMessages: messages / 2, messages, pids })
    : await publishLoad(publisher, { window: Number(options.window), warmS: longWarmS, windowS, pids })
  const memory = { rssAfterMiB: memoryMiB(pids(), 'VmRSS'), anonAfterMiB: memoryMiB(pids(), 'RssAnon') }
  publisher.close()
  await processes.stop()
  const idle = { idleRssMiB, idleCpuPercent }
  return {
    record: 'alternative',
    label,
    about,
    run,
    sizeBytes,
    firstConfirmMs,
    ...idle,
    ...figures,
    ...memory,
  }
}
