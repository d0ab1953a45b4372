// Measures TernMQ and Kafka under Kafka's Java client. Only one server runs at a time: start, 5 s idle, full load,
// a fixed rate, compressed batches, backlogs. Each run also measures the two ways to store a batch. 6 runs take
// about 18 minutes.

import { parseArgs } from 'node:util'
import { freePorts } from '../test/harness/free-ports.ts'
import { type Alternative, KAFKA_PARTITIONS, KAFKA_VERSION, kafka } from './alternatives/alternative.ts'
import { startAlternative } from './alternatives/first-confirm.ts'
import { KafkaPublisher } from './alternatives/kafka-publisher.ts'
import { batchLoad } from './kafka/batch-load.ts'
import { isKafkaResult, kafkaReport, type ServerResult } from './kafka/kafka-result.ts'
import { producerLoad } from './kafka/producer-load.ts'
import { measureStorage } from './kafka/storage-ways.ts'
import { memoryMiB } from './measure/process-stats.ts'
import { measureAndReport } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { pause } from './peer/interruption.ts'
import { serverOptions } from './peer/server-choice.ts'
import type { ServerPlan } from './peer/server-plan.ts'
import { runProgram } from './peer/server-processes.ts'
import { ternmqPlan, withGrpcPort, withKafkaPort } from './peer/ternmq.ts'

const PARTS = ['ternmq', 'kafka', 'storage']

const help = `npm run bench -- kafka [options]
  --parts a,b            ternmq, kafka, storage (default: all). storage: a batch as single messages, and as one entry
  --runs 6               starts of each server, alternating
  --secs 6 --warm 14     window of each load, and warm-up of the full load, seconds
  --quick                one run of 2 s windows: a trial, not a measurement
  --size 1024            size of a value, bytes
  --ternmq-command '...' see npm run bench -- --help
  --store-dir DIR        folder on the disk to measure (default: the folder for temporary files). It needs 10 GB
  --write FILE           writes the report between <!-- bench:kafka --> and <!-- /bench:kafka -->
  --from FILE            reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    parts: { type: 'string', default: PARTS.join(',') },
    runs: { type: 'string' },
    secs: { type: 'string' },
    warm: { type: 'string' },
    quick: { type: 'boolean', default: false },
    size: { type: 'string', default: '1024' },
    ...serverOptions,
  },
})

const runs = Number(options.runs ?? (options.quick ? 1 : 6))
const idleS = options.quick ? 1 : 5
const load = {
  sizeBytes: Number(options.size),
  warmS: Number(options.warm ?? (options.quick ? 2 : 14)),
  laterWarmS: options.quick ? 1 : 4,
  windowS: Number(options.secs ?? (options.quick ? 2 : 6)),
}
const storageTimes = options.quick ? { warm: 0.5, seconds: 1 } : { warm: 1.5, seconds: 2.5 }
const place = { storeParent: options['store-dir'], flushDiskType: 'ASYNC_FLUSH' } as const

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, { section: 'kafka', measure, isResult: isKafkaResult, report: kafkaReport })
}

async function measure(): Promise<string> {
  const parts = options.parts.split(',')
  const unknown = parts.find((part) => !PARTS.includes(part))
  if (unknown !== undefined) throw new RangeError(`--parts must be ${PARTS.join(', ')}, got "${unknown}"`)
  const servers = parts.filter((part) => part !== 'storage')
  const file = beginResults('kafka')
  for (let run = 1; run <= runs; run++) {
    for (const name of run % 2 === 1 ? servers : [...servers].reverse()) {
      const result = await measureServer(run, name === 'kafka' ? await realKafka() : await ternmq())
      appendRecord(file, result)
      const { cpuUsPerMessage, messagesPerS } = result.full
      logProgress(
        `run ${run} ${name.padEnd(6)} ${messagesPerS.toFixed(0)} records/s, ${cpuUsPerMessage.toFixed(2)} us each`,
      )
    }
    if (parts.includes('storage'))
      appendRecord(file, await measureStorage(await plainTernmq(), run, storageTimes))
  }
  return file
}

/** A server with its port for Kafka's clients. */
interface Server extends Alternative {
  readonly port: number
}

async function realKafka(): Promise<Server> {
  const server = await kafka(place)
  const about = `Kafka ${KAFKA_VERSION}, KRaft, one node, heap 1 GiB, flush by the system`
  return { ...server, about, port: server.commands[0]?.port ?? 0 }
}

async function plainTernmq(): Promise<ServerPlan> {
  const plan = await ternmqPlan({ ...place, ternmqCommand: options['ternmq-command'] })
  return withGrpcPort(plan, (await freePorts()).broker)
}

async function ternmq(): Promise<Server> {
  const { broker: port } = await freePorts()
  const plan = withKafkaPort(await plainTernmq(), port, KAFKA_PARTITIONS)
  return { ...plan, port, isJvm: false, open: (body) => KafkaPublisher.open(port, body) }
}

async function measureServer(run: number, server: Server): Promise<ServerResult> {
  const { about, label, port, processes } = server
  const startMs = performance.now()
  const publisher = await startAlternative(server, Buffer.alloc(load.sizeBytes, 'x'))
  const firstConfirmMs = Math.round(performance.now() - startMs)
  publisher.close()
  await pause(idleS * 1000)
  const pids = processes.pids()
  const idleRssMiB = memoryMiB(pids, 'VmRSS')
  const figures = await producerLoad({ ...load, port, pids })
  const ofBatches = await batchLoad({ ...load, port, pids }, processes.dir)
  await processes.stop()
  return { record: 'kafka-server', label, about, run, firstConfirmMs, idleRssMiB, ...figures, ...ofBatches }
}
