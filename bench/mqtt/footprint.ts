// Memory at rest, per connection and for a backlog. Each step has a new server, which has no freed memory to reuse.
import type { TestEnd } from '../../test/harness/test-end.ts'
import { type Bench, rssMiB, withServers } from '../parts/bench.ts'
import { pause } from '../peer/interruption.ts'
import { runLoad } from './mqtt-load.ts'
import { type Label, REST_MS, type Server, STARTS } from './servers.ts'

const CONNECTIONS = 10_000
const BACKLOG = 300_000

interface Case {
  readonly label: Label
  readonly server: Server
  beforeMiB: number
}

/** The servers of all runs are loaded one at a time, and rest together. */
export function measureFootprint(bench: Bench<Label>): Promise<void> {
  return withServers(async (t) => {
    const { labels, note, scaled } = bench
    const connected = await startAll(t, bench, labels)
    const queued = await startAll(
      t,
      bench,
      labels.filter((label) => label !== 'aedes'),
    )
    const backlog = { qos: 1, count: scaled(BACKLOG), topics: 100, burst: 200 } as const
    // the first backlog also warms the process up, so only the second one shows the cost of a message
    for (const { server } of queued) {
      await runLoad(t, server, { load: 'leave', qos: 1, count: backlog.topics })
      await runLoad(t, server, { load: 'fill', ...backlog })
    }
    await pause(scaled(REST_MS))
    for (const each of [...connected, ...queued]) each.beforeMiB = rssMiB(each.server)
    for (const { server } of connected) await runLoad(t, server, { load: 'stay', count: scaled(CONNECTIONS) })
    for (const { server } of queued) await runLoad(t, server, { load: 'fill', ...backlog })
    await pause(scaled(REST_MS))
    for (const { beforeMiB, label, server } of connected) {
      note(label, 'idle RSS, MiB', beforeMiB, 'none; at most 80 MiB')
      const kib = ((rssMiB(server) - beforeMiB) * 1024) / scaled(CONNECTIONS)
      note(label, 'RSS per subscribed connection, KiB', kib, 'at most 0.6 of aedes')
    }
    for (const { beforeMiB, label, server } of queued) {
      note(label, 'RSS with 300,000 queued messages, MiB', beforeMiB)
      note(
        label,
        'RSS per further message, bytes',
        ((rssMiB(server) - beforeMiB) * 2 ** 20) / backlog.count,
        'near 0',
      )
    }
    // no limit has dropped a message
    if (queued[0])
      await runLoad(t, queued[0].server, { load: 'resume', ...backlog, count: 2 * backlog.count })
  })
}

async function startAll(t: TestEnd, { runs, storeParent }: Bench, labels: readonly Label[]): Promise<Case[]> {
  const cases: Case[] = []
  for (let run = 0; run < runs; run++)
    for (const label of labels)
      cases.push({ label, server: await STARTS[label](t, { storeParent }), beforeMiB: 0 })
  return cases
}
