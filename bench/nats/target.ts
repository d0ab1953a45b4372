import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../../test/harness/free-ports.ts'
import { NatsPublisher } from '../alternatives/nats-publisher.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import { natsPlan } from '../peer/nats.ts'
import { baseNameOf } from '../peer/server-name.ts'
import type { PlanOptions } from '../peer/server-plan.ts'
import { ServerProcesses } from '../peer/server-processes.ts'
import { ternmqGroupPlan, ternmqPlan } from '../peer/ternmq.ts'
import { MeasuredGroup } from '../raft/measured-group.ts'
import type { GeneratorKind } from '../raw/generator.ts'

/** Name of `floor-server.ts`, which has no replicas. */
export const FLOOR = 'floor'

const WHOLE_MS_MAX = 60_000

/** A running server or group of TernMQ or NATS. */
export interface Target {
  readonly about: string
  readonly kind: GeneratorKind
  readonly processes: ServerProcesses
  /** Waits until all replicas have the messages of the leader, and returns its port. */
  readonly leaderPort: () => Promise<number>
}

/** @throws RangeError for an unknown server */
export async function startTarget(label: string, replicas: 1 | 3, storeParent: string): Promise<Target> {
  const options: PlanOptions = { storeParent, flushDiskType: 'ASYNC_FLUSH' }
  if (label === 'nats') return startNats(options, replicas)
  if (label === FLOOR) return startFloor(storeParent)
  if (baseNameOf(label) !== 'ternmq')
    throw new RangeError(`--servers must be ternmq, ternmq-nodeNN, nats or floor, got "${label}"`)
  if (replicas === 1) {
    const server = await MeasuredServer.start(
      await ternmqPlan({ ...options, label, ternmqCommand: undefined }),
    )
    return { ...server.plan, kind: 'json', leaderPort: () => server.brokerPort() }
  }
  const plan = await ternmqGroupPlan({ label, storeParent, raftAckFrom: 'PAGE_CACHE' })
  const group = await MeasuredGroup.start(plan)
  return { ...plan, kind: 'json', leaderPort: async () => (await group.whole()).port }
}

async function startFloor(storeParent: string): Promise<Target> {
  const processes = new ServerProcesses(storeParent, FLOOR)
  const { broker: port } = await freePorts()
  const program = fileURLToPath(new URL('./floor-server.js', import.meta.url))
  const command = {
    name: FLOOR,
    argv: [process.execPath, program, String(port), join(processes.dir, 'log')],
    port,
  }
  processes.start(command)
  await processes.awaitPort(command, WHOLE_MS_MAX)
  const about = 'no broker: it only reads, copies, checksums, writes and syncs the bytes'
  return { about, kind: 'json', processes, leaderPort: async () => port }
}

async function startNats(options: PlanOptions, replicas: number): Promise<Target> {
  const { about, commands, port, processes } = await natsPlan(options, replicas)
  for (const command of commands) processes.start(command)
  const attempt = async (): Promise<number | false> => {
    const client = await NatsPublisher.open(port, Buffer.alloc(0), replicas)
    const { cluster } = await client.info().finally(() => client.close())
    if (replicas === 1) return port
    const isWhole = cluster?.replicas?.filter(({ current }) => current).length === replicas - 1
    return isWhole && (commands.find(({ name }) => name === cluster?.leader)?.port ?? false)
  }
  const polling = { what: 'all replicas of the stream', withinMs: WHOLE_MS_MAX, everyMs: 100 }
  return { about, kind: 'nats', processes, leaderPort: () => processes.poll<number>(attempt, polling) }
}
