// A window sends one log file's worth at 10 MiB/s. Meanwhile the broker archives as much, and turns one file into history.
import type { TestEnd } from '../../test/harness/test-end.ts'
import { tierMetric } from '../../test/tiering/tier-probes.ts'
import { cpuS, memoryMiB } from '../measure/process-stats.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { pause } from '../peer/interruption.ts'
import { isTernmq, nodeFor } from '../peer/server-name.ts'
import { GIB, type Sends, STEADY_RATE } from './loads.ts'
import { startBucket, TieredBroker } from './tiered-broker.ts'

/** Windows begin at this part of a log file, which therefore ends early in them. */
const FILE_PART = 0.96
/** Intervals after which an upload has followed for sure. */
const INTERVALS = 1.25

type Note = (figure: string, value: number, goal?: string) => void

interface Window {
  readonly logBytes: number
  readonly loopS: number
  readonly allS: number
  readonly rssMiB: number
  readonly p99Ms: number
}

interface Uploads {
  readonly puts: number
  readonly bytes: number
}

export async function measureFewQueues(bench: Bench): Promise<void> {
  for (const label of bench.labels.filter(isTernmq)) await withServers((t) => takeTurns(t, bench, label))
}

/** The brokers take turns, because latency requires a quiet machine. */
async function takeTurns(t: TestEnd, bench: Bench, label: string): Promise<void> {
  const note: Note = (...figure) => bench.note(label, ...figure)
  const sends = { queues: 4 }
  const [tiered, plain] = await warmPair(t, bench, sends, 1, nodeFor(label).path)
  for (let run = 1; run <= bench.runs; run++) {
    const own = await tieredWindow(tiered, sends)
    const [other, idle] = await Promise.all([windowOf(plain, sends), idlePuts(tiered)])
    noteCosts(note, '4 queues', own, other)
    note('4 queues: send p99 without a tier, ms', other.p99Ms)
    note('4 queues: send p99, ms', own.p99Ms)
    note('4 queues: send p99, times that without a tier', own.p99Ms / other.p99Ms, 'at most 1.5')
    note('idle: PUTs', idle, '0')
  }
}

/** Each sort waits for a sync of all queue files. The stores are in memory, because that can take minutes on a disk. */
export function measureManyQueues(bench: Bench): Promise<void> {
  const note: Note = (...figure) => bench.note('ternmq', ...figure)
  const sends = { topics: bench.scaled(500), queues: 100 }
  return withServers(async (t) => {
    const [tiered, plain] = await warmPair(t, { ...bench, storeParent: '/dev/shm' }, sends, 0)
    for (let run = 1; run <= bench.runs; run++) {
      const own = tieredWindow(tiered, sends)
      noteCosts(note, '50,000 queues', ...(await Promise.all([own, windowOf(plain, sends, () => own)])))
    }
  })
}

function noteCosts(note: Note, name: string, own: Window & Uploads, other: Window): void {
  const gib = own.logBytes / GIB
  note(`${name}: bytes uploaded per byte of log`, own.bytes / own.logBytes, 'at most 2.1')
  note(`${name}: PUTs per GiB`, own.puts / gib, 'at most 128')
  note(`${name}: added CPU of the event loop, s/GiB`, (own.loopS - other.loopS) / gib, 'at most 3')
  note(`${name}: added CPU of all threads, s/GiB`, (own.allS - other.allS) / gib)
  note(`${name}: peak RSS, MiB`, own.rssMiB)
  note(`${name}: added peak RSS, MiB`, own.rssMiB - other.rssMiB, 'at most 128')
}

/** @param files log files that the warm-up completes */
async function warmPair(
  t: TestEnd,
  bench: Bench,
  sends: Sends,
  files: number,
  node = process.execPath,
): Promise<[TieredBroker, TieredBroker]> {
  const bucket = await startBucket(t)
  bucket.server.lowerPriority()
  const tiered = await TieredBroker.start(t, bench, { ...bucket, node })
  const plain = await TieredBroker.start(t, bench, { node })
  await Promise.all([tiered, plain].map((broker) => broker.fillTo(files + FILE_PART, sends)))
  if (files > 0) await tiered.evict()
  await tiered.archived()
  return [tiered, plain]
}

async function tieredWindow(broker: TieredBroker, sends: Sends): Promise<Window & Uploads> {
  const before = await uploadsOf(broker)
  const window = await windowOf(broker, sends, async (sending) => {
    await pause(INTERVALS * broker.intervalMs)
    await broker.evict(sending)
    await broker.archived()
  })
  const after = await uploadsOf(broker)
  return { ...window, puts: after.puts - before.puts, bytes: after.bytes - before.bytes }
}

async function windowOf(
  broker: TieredBroker,
  sends: Sends,
  beside?: (sending: Promise<unknown>) => Promise<unknown>,
): Promise<Window> {
  const { pid } = broker
  const loop = [`${pid}/task/${pid}`]
  const [logEnd, loopS, allS] = [await broker.logEnd(), cpuS(loop), cpuS([pid])]
  let rssMiB = 0
  const sampler = setInterval(() => {
    rssMiB = Math.max(rssMiB, memoryMiB([pid], 'VmRSS'))
  }, 100)
  // with a small window, a pause of the broker would delay only a few sends
  const sending = broker.fillTo(Math.round(logEnd / broker.fileBytes) + FILE_PART, {
    ...sends,
    rate: STEADY_RATE,
    window: STEADY_RATE,
  })
  const [{ latencyP99Us }] = await Promise.all([sending, beside?.(sending)]).finally(() =>
    clearInterval(sampler),
  )
  return {
    loopS: cpuS(loop) - loopS,
    allS: cpuS([pid]) - allS,
    logBytes: (await broker.logEnd()) - logEnd,
    rssMiB,
    p99Ms: latencyP99Us / 1000,
  }
}

async function idlePuts(broker: TieredBroker): Promise<number> {
  // periodic work can follow the last message, and its upload follows that
  await pause(2 * INTERVALS * broker.intervalMs)
  const { puts } = await uploadsOf(broker)
  await pause(INTERVALS * broker.intervalMs)
  return (await uploadsOf(broker)).puts - puts
}

async function uploadsOf({ server }: TieredBroker): Promise<Uploads> {
  return {
    puts: await tierMetric(server, 'requests_total', 'put'),
    bytes: await tierMetric(server, 'transferred_bytes_total', 'put'),
  }
}
