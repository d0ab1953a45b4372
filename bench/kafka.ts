// Measures TernMQ and Kafka under Kafka's Java client. Only one server runs at a time: start, 5 s idle, full load,
// a fixed rate, and the loads of kafka/shapes.ts.

import { parseArgs } from 'node:util'
import { freePorts } from '../test/harness/free-ports.ts'
import { type Alternative, KAFKA_PARTITIONS, KAFKA_VERSION, kafka } from './alternatives/alternative.ts'
import { startAlternative } from './alternatives/first-confirm.ts'
import { KafkaPublisher } from './alternatives/kafka-publisher.ts'
import { isKafkaResult, kafkaReport, type ServerResult } from './kafka/kafka-result.ts'
import { producerLoad } from './kafka/producer-load.ts'
import { SECURE_TERNMQ, secureKafka } from './kafka/secure-settings.ts'
import { type ShapeFigures, shapeLoad } from './kafka/shape-load.ts'
import { SHAPES } from './kafka/shapes.ts'
import { memoryMiB } from './measure/process-stats.ts'
import { measureAndReport } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { pause } from './peer/interruption.ts'
import { serverOptions } from './peer/server-choice.ts'
import { ON_NODE_20 } from './peer/server-name.ts'
import { runProgram } from './peer/server-processes.ts'
import { ternmqPlan, withGrpcPort, withKafkaPort } from './peer/ternmq.ts'

const PARTS = ['ternmq', 'kafka', ...Object.keys(ON_NODE_20)]
const START_MS_MAX = 120_000

const help = `npm run bench -- kafka [options]
  --parts a,b            ternmq, kafka (default: these two), ternmq-node20
  --shapes REGEX         only the loads of bench/kafka/shapes.ts with such a name
  --runs 3               starts of each server, alternating
  --secs 6 --warm 45     window of each load, and the first warm-ups, seconds
  --quick                one run of 2 s windows: a trial, not a measurement
  --size 1024            size of a value, bytes
  --ternmq-command '...' see npm run bench -- --help
  --store-dir DIR        folder on the disk to measure (default: the folder for temporary files). It needs 20 GB
  --write FILE           writes the report between <!-- bench:kafka --> and <!-- /bench:kafka -->
  --from FILE            reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    parts: { type: 'string', default: 'ternmq,kafka' },
    shapes: { type: 'string', default: '' },
    runs: { type: 'string' },
    secs: { type: 'string' },
    warm: { type: 'string' },
    quick: { type: 'boolean', default: false },
    size: { type: 'string', default: '1024' },
    ...serverOptions,
  },
})

const runs = Number(options.runs ?? (options.quick ? 1 : 3))
const idleS = options.quick ? 1 : 5
const load = {
  sizeBytes: Number(options.size),
  warmS: Number(options.warm ?? (options.quick ? 2 : 45)),
  laterWarmS: options.quick ? 1 : 4,
  windowS: Number(options.secs ?? (options.quick ? 2 : 6)),
}
const shapes = SHAPES.filter(({ name }) => new RegExp(options.shapes).test(name))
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
  const file = beginResults('kafka')
  for (let run = 1; run <= runs; run++) {
    for (const name of run % 2 === 1 ? parts : parts.toReversed()) {
      const result = await measureServer(
        run,
        name === 'kafka' ? realKafka : (isSecure) => ternmq(name, isSecure),
      )
      appendRecord(file, result)
      const { cpuUsPerMessage, messagesPerS } = result.full
      logProgress(
        `run ${run} ${name.padEnd(6)} ${messagesPerS.toFixed(0)} records/s, ${cpuUsPerMessage.toFixed(2)} us each`,
      )
    }
  }
  return file
}

/** A server with its port for Kafka's clients. */
interface Server extends Alternative {
  readonly port: number
}

async function realKafka(isSecure: boolean): Promise<Server> {
  const server = await kafka(place, isSecure ? secureKafka() : {})
  const about = `Kafka ${KAFKA_VERSION}, KRaft, one node, heap 1 GiB, flush by the system`
  return { ...server, about, port: server.commands[0]?.port ?? 0 }
}

async function ternmq(label: string, isSecure: boolean): Promise<Server> {
  const { broker: port, http: grpcPort } = await freePorts()
  const plain = await ternmqPlan({ ...place, label, ternmqCommand: options['ternmq-command'] })
  const settings = { kafkaNumPartitions: KAFKA_PARTITIONS, ...(isSecure && SECURE_TERNMQ) }
  const plan = withKafkaPort(withGrpcPort(plain, grpcPort), port, settings)
  return { ...plan, port, isJvm: false, open: (body) => KafkaPublisher.open(port, body) }
}

async function measureServer(
  run: number,
  plan: (isSecure: boolean) => Promise<Server>,
): Promise<ServerResult> {
  const server = await plan(false)
  const { about, label, port, processes } = server
  const startMs = performance.now()
  const publisher = await startAlternative(server, Buffer.alloc(load.sizeBytes, 'x'))
  const firstConfirmMs = Math.round(performance.now() - startMs)
  publisher.close()
  await pause(idleS * 1000)
  const pids = processes.pids()
  const idleRssMiB = memoryMiB(pids, 'VmRSS')
  const loaded = { ...load, port, pids, dir: processes.dir }
  const figures = { firstConfirmMs, idleRssMiB, ...(await producerLoad(loaded)) }
  const measured = await shapeLoad(
    loaded,
    shapes.filter(({ isSecure }) => !isSecure),
    !server.isJvm,
  )
  const lastRssMiB = memoryMiB(pids, 'VmRSS')
  await processes.stop()
  if (shapes.some(({ isSecure }) => isSecure)) measured.push(...(await measureSecure(await plan(true))))
  return { record: 'kafka-server', label, about, run, ...figures, lastRssMiB, shapes: measured }
}

async function measureSecure({ commands, isJvm, port, processes }: Server): Promise<ShapeFigures[]> {
  for (const command of commands) {
    processes.start(command)
    await processes.awaitPort({ ...command, port }, START_MS_MAX)
  }
  // this server has had no full load yet
  const times = { ...load, laterWarmS: Math.max(load.laterWarmS, load.warmS / 2) }
  const loaded = { ...times, port, pids: processes.pids(), dir: processes.dir }
  const measured = await shapeLoad(
    loaded,
    shapes.filter(({ isSecure }) => isSecure),
    !isJvm,
  )
  await processes.stop()
  return measured
}
