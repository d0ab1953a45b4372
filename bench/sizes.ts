// Measures how the cost of a message depends on the size of bodies and on the number of queues,
// topics, connections and consumer groups. The C generator drives a new broker for each of the five
// dimensions. Each point changes one parameter and keeps the others (see
// bench/sizes/dimensions.ts). 28 points x 5 s, plus 8 for the echo server, take 3 minutes. A sudden
// jump in cost is visible as a bar that does not fit its neighbours.
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { memoryMiB } from './measure/process-stats.ts'
import { measureAndReport, reportOptions } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { MeasuredServer } from './peer/measured-server.ts'
import { runProgram } from './peer/server-processes.ts'
import { ternmqPlan } from './peer/ternmq.ts'
import { type Echo, startEcho } from './raw/echo.ts'
import { buildGenerator, generate } from './raw/generator.ts'
import { type Dimension, dimensions, type Point, PRELOAD } from './sizes/dimensions.ts'
import { isSizeResult, type SizeResult, sizesReport } from './sizes/size-result.ts'

const help = `npm run bench -- sizes [options]
  --only a,b           bodies, queues, topics, connections, groups (default: all)
  --secs 3             window of a load, seconds
  --store-dir DIR      folder on the disk to use (default: the folder for temporary files)
  --write FILE         writes the report between <!-- bench:sizes --> and <!-- /bench:sizes -->
  --from FILE          reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: dimensions.map(({ name }) => name).join(',') },
    secs: { type: 'string', default: '3' },
    'store-dir': { type: 'string', default: tmpdir() },
    ...reportOptions,
  },
})

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, { section: 'sizes', measure, isResult: isSizeResult, report: sizesReport })
}

async function measure(): Promise<string> {
  buildGenerator()
  const file = beginResults('sizes')
  const echo = await startEcho(options['store-dir'])
  for (const dimension of dimensions.filter(({ name }) => options.only.split(',').includes(name))) {
    const server = await MeasuredServer.start(
      await ternmqPlan({
        storeParent: options['store-dir'],
        flushDiskType: 'ASYNC_FLUSH',
        ternmqCommand: undefined,
      }),
    )
    if (dimension.name === 'groups')
      await generate({ ...PRELOAD, port: await server.brokerPort(), topic: topicOf(dimension) })
    for (const point of dimension.points) {
      const result = await measureOnce(dimension, point, server, echo)
      appendRecord(file, result)
      logProgress(`${dimension.name} ${point.name}: ${result.server.serverCpuUsPerMessage.toFixed(2)} us`)
    }
    await server.stop()
  }
  await echo.processes.stop()
  return file
}

/**
 * Each number of queues gets its own topic, because the number is set when the topic is created.
 * Groups pull the messages that were sent before.
 */
function topicOf({ name }: Dimension, point?: Point): string {
  return name === 'groups' || !point ? 'sizes_groups' : `sizes_${name}_${point.name.replace(/\W+/g, '_')}`
}

async function measureOnce(
  dimension: Dimension,
  point: Point,
  measured: MeasuredServer,
  { processes, command }: Echo,
): Promise<SizeResult> {
  const load = { body: 100, queues: 4, connections: 4, window: 64, warm: 1.5, ...point.load }
  const seconds = Number(options.secs)
  const echo =
    dimension.hasEcho &&
    (await generate({
      ...load,
      kind: 'echo',
      seconds,
      port: command.port,
      pids: processes.pids().join(','),
    }))
  const server = await generate({
    kind: 'json',
    ...load,
    seconds,
    topic: topicOf(dimension, point),
    port: await measured.brokerPort(),
    pids: measured.brokerPids().join(','),
  })
  return {
    record: 'size',
    dimension: dimension.name,
    point: point.name,
    bodyBytes: load.body,
    server,
    ...(echo && { echoCpuUs: echo.serverCpuUsPerMessage }),
    rssMiB: memoryMiB(measured.brokerPids(), 'VmRSS'),
  }
}
