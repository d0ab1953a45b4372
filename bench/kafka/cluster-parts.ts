import { BrokerProcess, type Settings } from '../../test/harness/broker-process.ts'
import { freePorts } from '../../test/harness/free-ports.ts'
import type { TestEnd } from '../../test/harness/test-end.ts'
import { processTree } from '../measure/process-stats.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { kafkaNodes } from '../peer/kafka.ts'
import { ServerProcesses } from '../peer/server-processes.ts'
import { javaLoad, type LoadedServer } from './java-load.ts'
import { type ShapeFigures, type ShapeWindow, shapeLoad } from './shape-load.ts'
import { CLUSTER_SHAPES } from './shapes.ts'

const START_MS_MAX = 120_000
const BROKERS_MAX = 6
const NODES = 3
const WINDOW_S = 3

type Label = 'ternmq' | 'base'

interface Server extends LoadedServer {
  readonly isTernmq: boolean
}

/** The base is one group. */
export function measureGroups(bench: Bench<Label>): Promise<void> {
  const start = (t: TestEnd, label: Label): Promise<Server> =>
    startTernmq(t, bench, label === 'ternmq' ? { shards: 2 } : {})
  return inTurns(bench, start, (label, window, { cpuUsPerMessage, processesS, requests }) => {
    bench.note(label, `two groups, ${window}: CPU us/record`, cpuUsPerMessage, 'at most 1.1')
    bench.note(label, `two groups, ${window}: requests/1,000 records`, 1000 * requests)
    if (label === 'base') return
    const [most = 0, next = 0] = processesS.toSorted((one, other) => other - one)
    bench.note(
      label,
      `two groups, ${window}: CPU of the busier one, %`,
      (100 * most) / (most + next),
      'at most 55',
    )
  })
}

/** The base is Kafka. */
export function measureReplicas(bench: Bench<Label>): Promise<void> {
  const start = (t: TestEnd, label: Label): Promise<Server> =>
    label === 'ternmq'
      ? startTernmq(t, bench, { replicas: NODES, raftAckFrom: 'PAGE_CACHE' })
      : startKafka(t, bench)
  return inTurns(bench, start, (label, window, { cpuUsPerMessage, messagesPerS, rssMiB }) => {
    bench.note(label, `three replicas, ${window}: CPU us/record`, cpuUsPerMessage, 'at most 1')
    if (!window.endsWith('produce')) return
    bench.note(label, `three replicas, ${window}: records/s`, Math.round(messagesPerS))
    bench.note(label, `three replicas, ${window}: RSS per node, MiB`, rssMiB / NODES, 'at most 0.33')
  })
}

/** The base is a transaction inside the group of its coordinator. */
export async function measureCommits(bench: Bench<Label>): Promise<void> {
  const { note, runs, scaled } = bench
  const clusters = { shards: { shards: 2 }, 'Raft groups': { shards: 2, replicas: NODES } }
  for (const [name, settings] of Object.entries(clusters))
    await withServers(async (t) => {
      const server = await startTernmq(t, bench, settings)
      const words = [runs, scaled(8), scaled(2)]
      const window = await javaLoad<{ commitMs: number; wholeMs: number }>('CommitLoad.java', server, words)
      for (let run = 0; run < runs; run++)
        for (const label of bench.labels) {
          const { commitMs, wholeMs } = window(`${label === 'base' ? 'local' : 'across'} ${run}`)
          note(label, `across two ${name}: commit, p50 ms`, commitMs, 'at most 3')
          note(label, `across two ${name}: whole transaction, p50 ms`, wholeMs)
        }
    })
}

/** Both servers keep running, so that they stay warm. Only one has a load at a time. */
function inTurns(
  { labels, runs, scaled }: Bench<Label>,
  start: (t: TestEnd, label: Label) => Promise<Server>,
  note: (label: Label, window: string, figures: ShapeWindow) => void,
): Promise<void> {
  const noteAll = (label: Label, shapes: readonly ShapeFigures[]): void => {
    for (const { backlog, live, name, produce } of shapes)
      for (const [window, figures] of Object.entries({ produce, backlog, live }))
        if (figures) note(label, `${name}, ${window}`, figures)
  }
  return withServers(async (t) => {
    const servers: [Label, Server][] = []
    for (const label of labels) servers.push([label, await start(t, label)])
    const load = (server: Server, warmS: number): Promise<ShapeFigures[]> => {
      const times = { warmS: scaled(warmS), laterWarmS: scaled(1.5), windowS: scaled(WINDOW_S), settleS: 0 }
      return shapeLoad({ ...server, ...times }, CLUSTER_SHAPES, server.isTernmq)
    }
    // each process compiles the code of a load during its first pass
    for (const [, server] of servers) await load(server, server.isTernmq ? 10 : 45)
    for (let run = 0; run < runs; run++)
      for (const [label, server] of servers.reverse()) noteAll(label, await load(server, 1))
  })
}

async function startTernmq(t: TestEnd, { storeParent }: Bench<Label>, settings: Settings): Promise<Server> {
  const folder = new ServerProcesses(storeParent, 'ternmq')
  t.after(() => folder.stop())
  const [{ dir }, ports] = [folder, await freePorts({ brokerCount: BROKERS_MAX })]
  // the ports for Kafka clients are consecutive, so they need a block of their own
  const { namesrv: port } = await freePorts()
  const all = { httpPort: 0, grpcServerPort: 0, raftLingerMs: 0, kafkaListenPort: port, ...settings }
  const server = await BrokerProcess.create(t, { dir, ports, settings: all })
  await server.spawn().logged('ready', 'clients')
  t.after(() => server.stop())
  return { dir, port, pids: processTree(server.process.pid ?? Number.NaN), isTernmq: true }
}

async function startKafka(t: TestEnd, { storeParent }: Bench<Label>): Promise<Server> {
  const processes = new ServerProcesses(storeParent, 'kafka')
  // the last node would wait for a controller
  t.after(() => processes.end('SIGKILL').then(() => processes.stop()))
  const nodes = await kafkaNodes(processes.dir, NODES)
  for (const node of nodes) processes.start(node)
  for (const node of nodes) await processes.awaitPort(node, START_MS_MAX)
  return { dir: processes.dir, port: nodes[0]?.port ?? 0, pids: processes.pids(), isTernmq: false }
}
