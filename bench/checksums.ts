// Do checksums and scrubbing cost at most 5 % of the broker's CPU time per message? Two brokers run in this process,
// with real files and sockets. One has its checksums detached. A client in another process loads them in turns, and
// the median of the rounds counts. Estimate: a CRC of 1 KiB takes 0.1 µs, and reading it again 0.3 µs.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import type { MessageStore } from '#ternmq/store/message-store.ts'
import { silentLog } from '#ternmq/store/test-kit/test-store.ts'
import { freePorts } from '../test/harness/free-ports.ts'
import type { Order } from './checksums/client.ts'
import { reportLimits } from './measure/limits.ts'
import { table } from './measure/report.ts'

const SHARE_MAX = 0.05

const { values: options } = parseArgs({
  options: {
    rounds: { type: 'string', default: '15' },
    messages: { type: 'string', default: '40000' },
    bytes: { type: 'string', default: '1024' },
  },
})
const [rounds, count, bytes] = [Number(options.rounds), Number(options.messages), Number(options.bytes)]

interface Measured {
  readonly system: System
  readonly store: MessageStore
  readonly namesrv: string
  /** Passes of the scrubber until a message expires. */
  readonly passCount: number
}

const dir = mkdtempSync(join(tmpdir(), 'ternmq-checksums-'))
const client = fork(new URL('checksums/client.js', import.meta.url))
const [plain, checked] = [await start('plain'), await start('checked')]
try {
  detach(plain.store)
  const live = await compare('live')
  const backlog = await compare('backlog')
  // the first pass compares the unfinished groups of entries with the log
  await checked.store.scrubber.runPass()
  const passesUs: number[] = []
  while (passesUs.length < 5) passesUs.push(await cpuUs(() => checked.store.scrubber.runPass()))
  const passUs = median(passesUs) / (count * (rounds + 1))
  process.stdout.write(`one pass of the scrubber: ${passUs.toFixed(2)} us/message\n`)
  const { checkedBytes, failure } = checked.store.scrubber.status
  if (failure || checkedBytes < 6 * checked.store.log.end)
    throw new Error(`the passes are incomplete: ${failure}`)
  const scrubbed = { ...live, share: live.share + (passUs * checked.passCount) / live.plainUs }
  const results = Object.entries({
    'send and live consumer': live,
    [`the same, scrubbed ${checked.passCount.toFixed(1)} times`]: scrubbed,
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
  client.kill()
  for (const { system } of [plain, checked]) await system.close()
  rmSync(dir, { recursive: true })
}

async function start(name: string): Promise<Measured> {
  const host = realHost(silentLog)
  const { namesrv: namesrvPort, broker: listenPort } = await freePorts()
  const flags = {
    namesrvPort: String(namesrvPort),
    listenPort: String(listenPort),
    storePathRootDir: join(dir, name),
    scrubBytesPerSecond: '0',
  }
  const config = await loadConfig(host, { flags, file: undefined, isInsecureOpen: false, environment: {} })
  const system = new System({ host, config, processId: process.pid, hasNamesrv: true, hasBroker: true })
  await system.start()
  if (!system.broker) throw new Error('the broker has not started')
  const { retention, scrub } = system.broker.store.settings
  const passCount = (retention.fileReservedHours * 3_600_000) / (scrub?.intervalMs ?? Number.NaN)
  return { system, store: system.broker.store, namesrv: `127.0.0.1:${namesrvPort}`, passCount }
}

/** No setting turns the checksums off. */
function detach(store: MessageStore): void {
  store.log.observer = undefined
  store.log.files.check = undefined
  store.entryChecksums.extend = () => undefined
  store.entryChecksums.has = () => true
}

/** Round 0 is the warm-up. */
async function compare(load: Order['load']): Promise<{ plainUs: number; share: number }> {
  const pairs: { plainUs: number; share: number }[] = []
  for (let round = 0; round <= rounds; round++) {
    const run = ({ namesrv, store }: Measured): Promise<number> =>
      cpuUs(async () => {
        client.send({ load, namesrv, topic: `round-${round}`, count, bytes } satisfies Order)
        const [received] = await once(client, 'message')
        if (received !== count) throw new Error(`the client has not received ${count} messages: ${received}`)
        await store.log.datasync()
      })
    const earlyUs = round % 2 === 0 ? await run(checked) : undefined
    const plainUs = await run(plain)
    const checkedUs = earlyUs ?? (await run(checked))
    if (round > 0) pairs.push({ plainUs: plainUs / count, share: checkedUs / plainUs - 1 })
  }
  const shares = pairs.map(({ share }) => share)
  process.stdout.write(
    `${load}, added % by round: ${shares.map((share) => (share * 100).toFixed(0)).join(' ')}\n`,
  )
  return { plainUs: median(pairs.map(({ plainUs }) => plainUs)), share: median(shares) }
}

async function cpuUs(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { system, user } = process.cpuUsage(before)
  return system + user
}

function median(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[values.length >> 1] ?? Number.NaN
}
