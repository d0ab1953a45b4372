// Shows which code uses the CPU time of a send and of a pull. The broker runs in this process as in
// `npm run bench -- gate`, without a kernel. V8's sampling profiler records one load after the
// other. Self time is summed by the purpose of the code; `--flames` draws flame graphs. The raw
// profiles are written to bench/out/, for speedscope or the Performance panel of a browser. Then
// the share of the kernel (sockets, log file) is measured on a broker in its own process, with the
// generator of `npm run bench -- raw`: time in the kernel, and calls of read and write.

import { mkdirSync, writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { smallLoads } from './gate/remoting-loads.ts'
import { describeMachine, givenOptions, machineLine } from './measure/machine.ts'
import { newResultFile } from './measure/paths.ts'
import { table } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { runProgram } from './peer/server-processes.ts'
import { flameOf, flameSvg, isProfiler, type Profile } from './profile/flame-graph.ts'
import { kernelShares } from './profile/kernel-share.ts'

const ROUNDS_WARM = 20
const ROUNDS = 60
const SAMPLE_US = 100

const { values: options } = parseArgs({
  options: {
    flames: { type: 'string' },
    secs: { type: 'string', default: '3' },
    'store-dir': { type: 'string', default: tmpdir() },
    write: { type: 'string' },
  },
})

/** Purpose of the code by its file. The first match counts. */
const stages: readonly (readonly [string, RegExp])[] = [
  ['header: parsed', /protocol\/(frame|json|bytes\/binary-code)|send-fields/],
  ['properties: checked and completed', /broker\/message\/|property-scan/],
  [
    'checks: topic, size, features',
    /broker\/(send|broker|metadata|delay|transaction|timer|retry|dedup|quotas)|rocketmq\/(guard|send\/send\.js)/,
  ],
  ['record: encoded, CRC', /record-draft|crc32|commit-log|big-endian|tail-memory|message-draft/],
  [
    'queues, keys, index',
    /consume-queue|queue-tail|index-|java-hash|pending-appends|append-pipeline|message-store|tags-code/,
  ],
  ['response: written', /rocketmq\/reply\/|-response|output/],
  [
    'messages: found and copied',
    /message-reader|entry-reading|read-selection|log-reader|slice-list|block-cache|message-puller|pull|consumer-offsets|arrivals/,
  ],
  ['bytes copied and compared', /byte-view/],
  ['connection and dispatch', /remoting\/|transport\/|rocketmq-gateway/],
  ['statistics', /stats|counters|latency|traffic/],
  ['bytes copied by Node.js', /^node:(buffer|internal\/buffer)/],
  ['in-memory disk, clock', /base\//],
]

const { gate, loads } = await smallLoads()
const session = new Session()
session.connect()
await session.post('Profiler.enable')
await session.post('Profiler.setSamplingInterval', { interval: SAMPLE_US })

const profiles = new Map<string, ReadonlyMap<string, number>>()
for (const [name, run] of Object.entries(loads)) {
  if (name.startsWith('pull')) await loads['send, binary header']?.()
  await repeat(ROUNDS_WARM, run)
  await session.post('Profiler.start')
  await repeat(ROUNDS, run)
  const { profile } = await session.post('Profiler.stop')
  writeFileSync(
    newResultFile(`profile-${name.replace(/\W+/g, '-')}`).replace('.jsonl', '.cpuprofile'),
    JSON.stringify(profile),
  )
  profiles.set(name, sharesOf(profile))
  if (options.flames !== undefined) {
    mkdirSync(options.flames, { recursive: true })
    const title = `${name}: CPU time of the broker by function, callers below`
    const file = `flame-${name.replace(/\W+/g, '-').toLowerCase()}.svg`
    writeFileSync(join(options.flames, file), flameSvg(title, flameOf(profile)))
  }
}
session.disconnect()
await gate.stop()

const names = [...stages.map(([stage]) => stage), 'garbage collector', 'other']
const rows = names.map((stage) => [
  stage,
  ...[...profiles.values()].map((shares) => `${((shares.get(stage) ?? 0) * 100).toFixed(1)} %`),
])
const machine = machineLine(describeMachine(`npm run bench -- profile ${givenOptions()}`))
const target = new ReportTarget(options, 'profile')
await runProgram(async () => {
  const shares = await kernelShares(['json', 'bin', 'batch32', 'pulljson'], {
    storeParent: options['store-dir'],
    seconds: Number(options.secs),
  })
  const kernelRows = shares.map(({ kind, userUs, systemUs, reads, writes }) => [
    ...[kind, (userUs + systemUs).toFixed(2), userUs.toFixed(2), systemUs.toFixed(2)],
    ...[reads.toFixed(4), writes.toFixed(4)],
  ])
  target.write(
    [
      machine,
      table(['share of the CPU time', ...profiles.keys()], rows),
      table(['us per message', 'all', 'in user mode', 'in the kernel', 'reads', 'writes'], kernelRows),
    ].join('\n\n'),
  )
})
process.exit(0)

async function repeat(rounds: number, run: () => Promise<unknown>): Promise<void> {
  for (let round = 0; round < rounds; round++) await run()
}

/** Shares of the busy time by purpose, without the load itself. */
function sharesOf({ nodes, samples = [], timeDeltas = [] }: Profile): Map<string, number> {
  const frames = new Map(nodes.map(({ id, callFrame }) => [id, callFrame]))
  const sums = new Map<string, number>()
  let all = 0
  for (const [index, id] of samples.entries()) {
    const frame = frames.get(id)
    if (!frame || frame.functionName === '(idle)' || isProfiler(frame) || frame.url.includes('/bench/'))
      continue
    const us = timeDeltas[index] ?? 0
    const stage = stageOf(frame.functionName, frame.url)
    sums.set(stage, (sums.get(stage) ?? 0) + us)
    all += us
  }
  return new Map([...sums].map(([stage, us]) => [stage, us / all]))
}

function stageOf(functionName: string, url: string): string {
  if (functionName === '(garbage collector)') return 'garbage collector'
  const path = url.replace(/^.*\/dist\//, '')
  return stages.find(([, files]) => files.test(path))?.[0] ?? 'other'
}
