import { freePorts } from '../../test/harness/free-ports.ts'
import { poll } from '../peer/interruption.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import { Remoting } from '../peer/remoting.ts'
import { proxyCommand } from '../peer/rocketmq.ts'
import type { ServerPlan } from '../peer/server-plan.ts'
import type { ServerProcesses } from '../peer/server-processes.ts'
import { withGrpcPort } from '../peer/ternmq.ts'
import { type LoadOptions, runLoad, type WindowFigures } from './grpc-load.ts'

/** How to reach a server of gRPC. */
export interface GrpcAccess {
  readonly label: string
  readonly endpoint: string
  /** Processes whose CPU time and memory count. */
  readonly pids: readonly number[]
  /** Undefined if the bench has not started the server. */
  readonly processes?: ServerProcesses
}

/** Lengths of a load, in seconds. */
interface Times {
  readonly warm: number
  readonly seconds: number
}

/** Number of consumers in `wait`. */
export const WAITING_CONSUMERS = 1000

/** Number of consumers that `wait-more` adds to as many. */
export const MORE_CONSUMERS = 2000

const TOPIC = 'bench_grpc'
const QUIET_TOPIC = 'bench_grpc_quiet'
const QUEUES = 8
const START_MS_MAX = 120_000
/** A message needs a call to be acknowledged, as to be sent. So receiving is less than twice as fast. */
const BACKLOG_PER_SEND = 2
/** The window of `receive` ends before the backlog does, because the last calls would wait. */
const BACKLOG_RESERVE = 5000

/** A server of gRPC, and the loads for it. */
export class GrpcServer {
  readonly access: GrpcAccess
  /** Messages that the group has not received yet. */
  #backlog = 0
  #sendsPerS = 0

  constructor(access: GrpcAccess) {
    this.access = access
  }

  /** Starts the server of a plan, with the proxy if it is RocketMQ, and creates the topics. */
  static async start(plan: ServerPlan): Promise<GrpcServer> {
    const { label, processes } = plan
    const proxy = label === 'rocketmq' ? await proxyCommand(plan) : undefined
    const port = proxy?.port ?? (await freePorts()).broker
    const server = await MeasuredServer.start(proxy ? plan : withGrpcPort(plan, port))
    await createTopics(server)
    if (proxy) {
      processes.start(proxy)
      await processes.awaitPort(proxy, START_MS_MAX)
    }
    const pids = [...server.brokerPids(), ...processes.pids('proxy')]
    return new GrpcServer({ label, endpoint: `127.0.0.1:${port}`, pids, processes })
  }

  /**
   * Lets the group receive once, and sends a first message. A new group would skip a backlog that is
   * older than its first call.
   */
  async join(): Promise<void> {
    const one = { connections: 1, calls: 1, batch: 1, seconds: 0.2, count: 1 }
    const sent = await this.#run({ kind: 'send', ...one })
    const received = await this.#run({ kind: 'receive', ...one })
    this.#backlog += sent.allMessages - received.allMessages
  }

  async send(times: Times): Promise<WindowFigures> {
    const figures = await this.#run({ kind: 'send', connections: 4, calls: 64, batch: 1, ...times })
    this.#backlog += figures.allMessages
    this.#sendsPerS = figures.messages / figures.seconds
    return succeeded(figures)
  }

  /** First completes the backlog, with batches. */
  async receive(times: Times): Promise<WindowFigures> {
    if (this.#sendsPerS === 0) await this.send({ warm: 1, seconds: 1 })
    const wanted = BACKLOG_PER_SEND * this.#sendsPerS * (times.warm + times.seconds) + BACKLOG_RESERVE
    const missing = Math.round(wanted - this.#backlog)
    if (missing > 0) {
      const fill = { connections: 1, calls: QUEUES, batch: 32, seconds: 300, count: missing }
      this.#backlog += (await this.#run({ kind: 'send', ...fill })).allMessages
    }
    const count = this.#backlog - BACKLOG_RESERVE
    const figures = await this.#run({ kind: 'receive', connections: 4, calls: 2, batch: 32, count, ...times })
    this.#backlog -= figures.allMessages
    return succeeded(figures)
  }

  wait(): Promise<WindowFigures> {
    return this.#run(
      { kind: 'wait', connections: WAITING_CONSUMERS, batch: 32, warm: 1, seconds: 2 },
      QUIET_TOPIC,
    )
  }

  /** The heap has grown to its working size before this window. */
  waitMore(): Promise<WindowFigures> {
    const counts = { before: MORE_CONSUMERS, connections: MORE_CONSUMERS }
    return this.#run({ kind: 'wait', ...counts, batch: 32, warm: 1, seconds: 2 }, QUIET_TOPIC)
  }

  #run(options: Omit<LoadOptions, 'endpoint' | 'topic' | 'group'>, topic = TOPIC): Promise<WindowFigures> {
    const { endpoint, pids, processes } = this.access
    processes?.check()
    return runLoad({ ...options, endpoint, topic, group: topic }, pids)
  }
}

function succeeded(figures: WindowFigures): WindowFigures {
  if (figures.messages === 0) throw new Error(`no message within the window. ${figures.firstRefusal}`)
  return figures
}

async function createTopics(server: MeasuredServer): Promise<void> {
  const broker = await Remoting.open(await server.brokerPort())
  const namesrv = await Remoting.open(server.plan.namesrvPort)
  try {
    for (const topic of [TOPIC, QUIET_TOPIC]) {
      await broker.createTopic(topic, QUEUES, '+message.type=NORMAL')
      await poll(async () => (await namesrv.routePort(topic, START_MS_MAX)) ?? false, {
        what: `the route of ${topic} at ${server.label}`,
        withinMs: START_MS_MAX,
      })
    }
  } finally {
    broker.close()
    namesrv.close()
  }
}
