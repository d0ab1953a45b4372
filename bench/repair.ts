// Measures the traffic for the repair of one damaged page in the store of a Raft member. Estimate: the page and
// its two neighbours, 12 KiB. Needs three times the size of the store on the disk.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { closeSync, openSync, readFileSync, readSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type Machine, machineLine } from './measure/machine.ts'
import type { Recorded } from './measure/records.ts'
import { table } from './measure/report.ts'
import { Remoting } from './peer/remoting.ts'
import { runServerBench } from './peer/server-bench.ts'
import { serverOptions } from './peer/server-choice.ts'
import type { ServerPlan } from './peer/server-plan.ts'
import { runProgram } from './peer/server-processes.ts'
import { GROUPS, groupPlans } from './raft/group-plans.ts'
import { MeasuredGroup } from './raft/measured-group.ts'

const TOPIC = 'bench_repair'
const MIB = 1024 * 1024
const PAGE_BYTES = 4096

const help = `npm run bench -- repair [options]
  --mebibytes 5120        size of the store
  --store-dir DIR         folder on the disk to use (default: the folder for temporary files)
  --write FILE            writes the report between <!-- bench:repair --> and <!-- /bench:repair -->
  --from FILE             reports earlier results without measuring (may be repeated)
`

interface RepairResult extends Recorded {
  readonly record: 'repair'
  readonly label: string
  readonly logBytes: number
  /** All that the other members have written to sockets and files, with heartbeats. */
  readonly trafficBytes: number
  readonly readMs: number
}

const { values } = parseArgs({
  options: {
    ...serverOptions,
    mebibytes: { type: 'string', default: '5120' },
    help: { type: 'boolean', default: false },
  },
})
const options = { ...values, servers: GROUPS.disk }

if (options.help) process.stdout.write(help)
else await runProgram(main)

function main(): Promise<void> {
  if (!(Number(options.mebibytes) >= 256))
    throw new RangeError('--mebibytes must be at least 256, or the page is still in memory')
  return runServerBench({
    ...{ name: 'repair', options, runs: 1, measure, report },
    plans: () => groupPlans(options),
    isResult: (record): record is RepairResult => record.record === 'repair',
    progress: ({ trafficBytes }) => `${trafficBytes} bytes`,
  })
}

async function measure(_run: number, plan: ServerPlan): Promise<RepairResult> {
  const { label, processes } = plan
  const group = await MeasuredGroup.start(plan)
  try {
    const { body, offset } = await fill(group)
    const leader = await group.whole()
    const others = group.pids().filter((pid) => !processes.pids(leader.name).includes(pid))
    const broker = await Remoting.open(leader.port)
    const file = openSync(join(processes.dir, leader.name, 'commitlog', '0'.repeat(20)), 'r+')
    const [page, pageAt] = [Buffer.alloc(PAGE_BYTES), offset - (offset % PAGE_BYTES) + 2 * PAGE_BYTES]
    const [bytesBefore, beganMs] = [writtenBy(others), performance.now()]
    writeSync(file, page, 0, PAGE_BYTES, pageAt)
    const read = async (): Promise<true> => {
      const response = await broker.call(RequestCode.VIEW_MESSAGE_BY_ID, {
        topic: TOPIC,
        offset: String(offset),
      })
      assert(response.body.includes(body), response.remark)
      return true
    }
    await processes.poll(read, { what: 'the damaged message', withinMs: 60_000, everyMs: 5 })
    const result = { readMs: performance.now() - beganMs, trafficBytes: writtenBy(others) - bytesBefore }
    readSync(file, page, 0, PAGE_BYTES, pageAt)
    closeSync(file)
    assert(body.includes(page), 'the page is not repaired')
    const logBytes = await broker.logEnd()
    broker.close()
    return { record: 'repair', label, logBytes, ...result }
  } finally {
    await group.stop()
  }
}

/** @returns the body and the log offset of the first message */
async function fill(group: MeasuredGroup): Promise<{ body: Buffer; offset: number }> {
  await group.createTopic(TOPIC, 1)
  const broker = await Remoting.open((await group.whole()).port)
  const [body, offset] = [randomBytes(MIB), await broker.logEnd()]
  for (let count = 0; count < Number(options.mebibytes); count++) {
    const { code, remark } = await broker.send(TOPIC, body)
    assert.equal(code, 0, remark)
  }
  broker.close()
  return { body, offset }
}

function writtenBy(pids: readonly number[]): number {
  return pids.reduce(
    (sum, pid) => sum + Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]),
    0,
  )
}

function report(machines: readonly Machine[], results: readonly RepairResult[]): string {
  const rows = results.map(({ logBytes, readMs, trafficBytes }) =>
    [logBytes / MIB, trafficBytes / 1024, readMs].map((value) => value.toFixed(0)),
  )
  const head = ['log, MiB', 'all output of the other members, KiB', 'until the message is read, ms']
  return [table(head, rows), ...machines.map(machineLine)].join('\n\n')
}
