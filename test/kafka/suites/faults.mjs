// Kills brokers and changes leaders under the load of real clients, and audits each record.
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { until } from '#ternmq/test/harness/eventually.ts'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { Child } from '../../interop/runner/processes.mjs'
import { inSuite, java } from '../runner/build.mjs'
import { assertSpread } from '../runner/further-groups.mjs'
import { FaultLedger } from './fault-ledger.mjs'
import { raft, single, slave } from './fault-shapes.mjs'

const WAIT_MS_MAX = 120_000

/** What the load must have done before the next fault. */
const PROGRESS = { acked: 300, copied: 6, committed: 3 }

const loads = {
  librdkafka: (args) => ({
    command: inSuite('python/target/bin/python'),
    args: ['-B', inSuite('python/fault_load.py'), ...args],
  }),
  java: (args, dir) => java({ main: 'FaultLoad', args, dir }),
}

/** By shape: its start, the faults of a whole run, and those of `--short`. */
const plans = {
  single: { start: single, all: [...repeat(['kill'], 8), 'restart'], short: ['kill'] },
  raft: { start: raft, all: repeat(['kill', 'handOver', 'stop', 'suspend'], 3), short: ['kill', 'handOver'] },
  slave: {
    start: slave,
    all: [...repeat(['killSlave'], 3), 'suspendSlave', ...repeat(['handOver'], 6), 'takeOver'],
    short: ['takeOver'],
  },
}

const checks = Object.keys(loads).flatMap((client) =>
  Object.keys(plans).map((shape) => ({ name: `${shape}-${client}`, shape, client })),
)

export const faultsSuite = {
  name: 'faults',
  needs: ['python', 'java4'],
  isLong: true,
  isTernmqOnly: true,
  names: () => checks.map(({ name }) => name),
  async run({ name: suiteName, dir, layout, checks: wanted, isShort, report }) {
    const isChosen = ({ name, client }) =>
      wanted.length > 0 ? wanted.includes(name) : !isShort || client === 'librdkafka'
    for (const { name, shape, client } of checks.filter(isChosen)) {
      await report.check(`${suiteName} ${name}`, async () => {
        const faults = plans[shape][isShort ? 'short' : 'all']
        const { acked, copied, aborted } = await runCheck({
          dir: join(dir, name),
          layout,
          shape,
          client,
          faults,
        })
        return `${faults.length} faults, ${acked} records, ${copied} commits, ${aborted} forced aborts`
      })
    }
  },
}

/** @returns the counts of the ledger */
async function runCheck({ dir, layout, shape, client, faults }) {
  await mkdir(dir)
  const [ending, ledger] = [new Ending(), new FaultLedger()]
  let load
  try {
    const brokers = await plans[shape].start(dir, ending, layout)
    const place = { name: client, logFile: join(dir, 'load.log'), onLine: (line) => ledger.take(line) }
    load = new Child({ ...loads[client]([brokers.bootstrap], dir), ...place })
    await progress(load, ledger, 'the start')
    await assertSpread(brokers.cluster, layout, ['numbers', 'copies'])
    for (const [index, fault] of faults.entries()) {
      await brokers.faults[fault]()
      await progress(load, ledger, `fault ${index + 1} (${fault})`)
    }
    load.write('stop')
    await whileRunning(load, () => ledger.isRead, 'the group to read the last numbers')
    load.write('dump')
    await whileRunning(load, () => load.hasEnded, 'the dump of the topics')
    ledger.audit(brokers)
    return ledger.counts
  } finally {
    await Promise.all([load?.stop('SIGKILL'), ending.run()])
  }
}

/** Waits until the producer, the transactions and the group have all continued. */
async function progress(load, { counts }, after) {
  const before = { ...counts }
  for (const [word, count] of Object.entries(PROGRESS))
    await whileRunning(
      load,
      () => counts[word] >= before[word] + count,
      `${count} more ${word} after ${after}`,
    )
}

async function whileRunning(load, isMet, what) {
  await until(() => isMet() || load.hasEnded, { what, withinMs: WAIT_MS_MAX })
  if (!isMet()) throw new Error(`the load ended with ${await load.ended}\n${await load.tail()}`)
}

function repeat(faults, times) {
  return Array(times).fill(faults).flat()
}
