// Do checksums and scrubbing cost at most 5 % of the broker's CPU time per message? Two brokers run in processes of
// their own, one with its checksums detached. A third process loads them in short turns, and the sum of the rounds
// counts. Estimate: a CRC of 1 KiB takes 0.1 µs, and reading it again 0.3 µs.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { BrokerState, Task } from './checksums/broker.ts'
import type { Order } from './checksums/client.ts'
import { reportLimits } from './measure/limits.ts'
import { table } from './measure/report.ts'

const WARM_ROUNDS = 3
const PASSES = 5
const SHARE_MAX = 0.05

const { values: options } = parseArgs({
  options: {
    rounds: { type: 'string', default: '15' },
    messages: { type: 'string', default: '40000' },
    bytes: { type: 'string', default: '1024' },
  },
})
const [rounds, count, bytes] = [Number(options.rounds), Number(options.messages), Number(options.bytes)]

const dir = mkdtempSync(join(tmpdir(), 'ternmq-checksums-'))
const children = new Set<ChildProcess>()
const ended = new AbortController()
const client = start('client')
try {
  const [plain, checked] = [await startBroker('plain'), await startBroker('checked')]
  const live = await compare('live', plain, checked)
  const backlog = await compare('backlog', plain, checked)
  // the first pass compares the unfinished groups of entries with the log
  const { cpuUs, passCount } = await ask(checked, 'scrub')
  for (let pass = 0; pass < PASSES; pass++) await ask(checked, 'scrub')
  const passUs = ((await ask(checked, 'sync')).cpuUs - cpuUs) / (PASSES * count * (rounds + WARM_ROUNDS))
  process.stdout.write(`one pass of the scrubber: ${passUs.toFixed(2)} us/message\n`)
  const scrubbed = { ...live, share: live.share + (passUs * passCount) / live.plainUs }
  const results = Object.entries({
    'send and live consumer': live,
    [`the same, scrubbed ${passCount.toFixed(1)} times`]: scrubbed,
    backlog,
  })
  const percent = (share: number): string => `${(share * 100).toFixed(1)} %`
  const rows = results.map(([name, { plainUs, share }]) => [name, plainUs.toFixed(2), percent(share)])
  process.stdout.write(`${table(['load', 'CPU us/message without checksums', 'added'], rows)}\n`)
  await reportLimits(
    'checksums',
    results.map(([name, { share }]) => ({
      name,
      text: `${percent(share)} (limit: ${percent(SHARE_MAX)})`,
      isPassed: share <= SHARE_MAX,
    })),
  )
} finally {
  await Promise.all([...children].map((child) => child.kill() && once(child, 'exit')))
  rmSync(dir, { recursive: true })
}

function start(program: 'broker' | 'client', args: readonly string[] = []): ChildProcess {
  const child = fork(new URL(`checksums/${program}.js`, import.meta.url), args)
  children.add(child)
  return child.on('exit', () => {
    children.delete(child)
    ended.abort(`the ${program} has ended`)
  })
}

async function startBroker(kind: 'plain' | 'checked'): Promise<ChildProcess> {
  const broker = start('broker', [join(dir, kind), kind])
  await once(broker, 'message', { signal: ended.signal })
  return broker
}

async function ask(broker: ChildProcess, task: Task): Promise<BrokerState> {
  broker.send(task)
  const [state] = await once(broker, 'message', { signal: ended.signal })
  return state
}

async function compare(
  load: Order['load'],
  plain: ChildProcess,
  checked: ChildProcess,
): Promise<{ plainUs: number; share: number }> {
  const states = (): Promise<[BrokerState, BrokerState]> =>
    Promise.all([ask(plain, 'sync'), ask(checked, 'sync')])
  let before = await states()
  const namesrvs = before.map(({ namesrv }) => namesrv)
  for (let round = 0; round < WARM_ROUNDS + rounds; round++) {
    if (round === WARM_ROUNDS) before = await states()
    namesrvs.reverse()
    client.send({ load, namesrvs, topic: `round-${round}`, count, bytes } satisfies Order)
    await once(client, 'message', { signal: ended.signal })
  }
  const after = await states()
  const [plainUs, checkedUs] = [after[0].cpuUs - before[0].cpuUs, after[1].cpuUs - before[1].cpuUs]
  return { plainUs: plainUs / (rounds * count), share: checkedUs / plainUs - 1 }
}
