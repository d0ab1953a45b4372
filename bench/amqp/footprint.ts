// Memory at rest, per connection, per queue and for a backlog. Each step has a new server, which has no freed memory to reuse.

import { setTimeout } from 'node:timers/promises'
import { type ChannelModel, connect } from 'amqplib'
import type { TestEnd } from '../../test/harness/test-end.ts'
import { type Bench, rssMiB, withServers } from '../parts/bench.ts'
import { pause } from '../peer/interruption.ts'
import { fillBacklog, runLoad } from './amqp-load.ts'
import { type Label, type Server, STARTS } from './servers.ts'

const REST_MS = 8000
const CONNECTIONS = 2000
const BACKLOG = 500_000
/** RabbitMQ would need minutes for 100,000. */
const QUEUES = { ternmq: 100_000, 'ternmq-node20': 100_000, rabbitmq: 10_000 } as const

/** Loads a server. Returns the function that notes its growth after a rest. */
type Step = (
  bench: Bench<Label>,
  label: Label,
  server: Server,
  t: TestEnd,
) => Promise<(grownMiB: number) => void>

export async function measureFootprint(bench: Bench<Label>): Promise<void> {
  for (let run = 0; run < bench.runs; run++) await withServers((t) => measureOnce(bench, t))
}

/** One server is loaded at a time, while the others rest. */
async function measureOnce(bench: Bench<Label>, t: TestEnd): Promise<void> {
  const { labels, note, scaled, storeParent } = bench
  const cases: { step: Step; label: Label; server: Server }[] = []
  for (const step of [connections, backlog, queues])
    for (const label of labels) cases.push({ step, label, server: await STARTS[label](t, { storeParent }) })
  await pause(scaled(REST_MS))
  const rests: Promise<void>[] = []
  for (const { step, label, server } of cases) {
    const idleMiB = rssMiB(server)
    if (step === connections) note(label, 'idle RSS, MiB', idleMiB, 'at most 0.7')
    const noteGrowth = await step(bench, label, server, t)
    rests.push(
      setTimeout(scaled(REST_MS), undefined, { ref: false }).then(() => noteGrowth(rssMiB(server) - idleMiB)),
    )
  }
  await Promise.all(rests)
}

const connections: Step = async ({ note, scaled }, label, { url }, t) => {
  const open: ChannelModel[] = []
  t.after(() => Promise.all(open.map((connection) => connection.close())))
  while (open.length < scaled(CONNECTIONS)) {
    const connection = await connect(url, { noDelay: true })
    open.push(connection)
    await connection.createChannel()
  }
  return (grownMiB) =>
    note(label, 'RSS per connection with a channel, KiB', (grownMiB * 1024) / open.length, 'at most 0.2')
}

const backlog: Step = async ({ note, scaled }, label, server) => {
  await fillBacklog(server, scaled(BACKLOG))
  return (grownMiB) => note(label, 'RSS growth by a backlog of 500,000, MiB', grownMiB)
}

const queues: Step = async ({ note, scaled }, label, server) => {
  const { count, cpuUs } = await runLoad(server, { load: 'declare', count: scaled(QUEUES[label]) })
  note(label, 'CPU per declaration, us', cpuUs, 'at most 0.1')
  return (grownMiB) =>
    note(label, 'RSS per empty durable queue, KiB', (grownMiB * 1024) / count, 'at most 0.05')
}
