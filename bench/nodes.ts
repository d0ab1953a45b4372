// Measures what a message costs under newer versions of Node.js. Runs the loads of `npm run bench
// -- raw` against the same built program, one server at a time and the versions in turn. The
// Node.js binaries come from the npm package `node`. 3 versions x 3 runs x 4 loads x 5 s take 4
// minutes.
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { memoryMiB } from './measure/process-stats.ts'
import { measureAndReport, reportOptions } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { isNodesResult, type NodesResult, nodesReport } from './nodes/nodes-result.ts'
import { MeasuredServer } from './peer/measured-server.ts'
import { nodeOf, versionOf } from './peer/node-package.ts'
import { runProgram } from './peer/server-processes.ts'
import { ternmqPlan } from './peer/ternmq.ts'
import { buildGenerator, type GeneratorResult, generate } from './raw/generator.ts'
import { loadOf, type RawKind } from './raw/raw-load.ts'

const help = `npm run bench -- nodes [options]
  --nodes 20,24,26        major versions, from the npm package \`node\`
  --runs 3 --secs 3.5     starts of each version, window of a load in seconds
  --quick                 one run of 1.5 s windows
  --store-dir DIR         folder on the disk to use (default: the folder for temporary files)
  --write FILE            writes the report between <!-- bench:nodes --> and <!-- /bench:nodes -->
  --from FILE             reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    nodes: { type: 'string', default: '20,24,26' },
    runs: { type: 'string' },
    secs: { type: 'string' },
    quick: { type: 'boolean', default: false },
    'store-dir': { type: 'string', default: tmpdir() },
    ...reportOptions,
  },
})

const kinds: readonly RawKind[] = ['json', 'bin', 'batch32', 'pulljson']
const runs = Number(options.runs ?? (options.quick ? 1 : 3))
const load = { seconds: Number(options.secs ?? (options.quick ? 1.5 : 3.5)), warm: 1.5, body: 100 }

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, { section: 'nodes', measure, isResult: isNodesResult, report: nodesReport })
}

async function measure(): Promise<string> {
  buildGenerator()
  const majors = options.nodes.split(',')
  for (const major of majors) nodeOf(major)
  const file = beginResults('nodes')
  for (let run = 1; run <= runs; run++) {
    for (const major of majors) {
      const result = await measureOnce(major, run)
      appendRecord(file, result)
      logProgress(
        `run ${run} ${result.version.padEnd(9)} ${result.loads.json?.serverCpuUsPerMessage.toFixed(2)} us per send`,
      )
    }
  }
  return file
}

async function measureOnce(major: string, run: number): Promise<NodesResult> {
  const plan = await ternmqPlan({
    storeParent: options['store-dir'],
    flushDiskType: 'ASYNC_FLUSH',
    label: `ternmq-node${major}`,
    ternmqCommand: undefined,
  })
  const server = await MeasuredServer.start(plan)
  const pids = server.brokerPids()
  const loads: Record<string, GeneratorResult> = {}
  for (const kind of kinds) {
    const topic = await loadOf(kind, await server.brokerPort(), { ...load, preload: 100_000 })
    loads[kind] = await generate({ ...load, ...topic, pids: pids.join(',') })
  }
  const result: NodesResult = {
    record: 'nodes',
    version: versionOf(nodeOf(major)),
    run,
    loads,
    firstStoredMs: server.times.firstStoredMs,
    startCpuS: server.times.cpuS,
    rssMiB: memoryMiB(pids, 'VmRSS'),
  }
  await server.stop()
  return result
}
