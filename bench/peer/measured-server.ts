import { cpuS } from '../measure/process-stats.ts'
import { Remoting } from './remoting.ts'
import type { ServerPlan } from './server-plan.ts'

/** Start times of a server, measured from its first exec. */
export interface StartTimes {
  /** Until the port of the NameServer accepts connections. Absent if one process is both. */
  readonly namesrvReadyMs?: number
  /** Until the NameServer returns a route to the broker. */
  readonly routeMs: number
  /** Until the broker confirms the first stored message. */
  readonly firstStoredMs: number
  /** CPU time of all its processes until then, in seconds. */
  readonly cpuS: number
}

const START_MS_MAX = 120_000
const PROBE_TOPIC = 'bench_probe'

/** A running server of RocketMQ's protocol that has stored its first message. */
export class MeasuredServer {
  readonly plan: ServerPlan
  readonly times: StartTimes

  private constructor(plan: ServerPlan, times: StartTimes) {
    this.plan = plan
    this.times = times
  }

  /**
   * Starts the processes as a user's script would: each one when the port of the previous one
   * accepts connections. Then sends raw requests every 3 ms until a message is stored.
   */
  static async start(plan: ServerPlan): Promise<MeasuredServer> {
    const startMs = performance.now()
    const sinceStart = () => Math.round(performance.now() - startMs)
    const broker = plan.commands[plan.commands.length - 1]
    let namesrvReadyMs: number | undefined
    for (const command of plan.commands) {
      plan.processes.start(command)
      if (command === broker) break
      await plan.processes.awaitPort(command, START_MS_MAX)
      namesrvReadyMs = sinceStart()
    }
    const brokerPort = await retry(plan, plan.namesrvPort, (namesrv) => namesrv.routePort())
    const routeMs = sinceStart()
    await retry(plan, brokerPort, async (connection) => {
      const response = await connection.send(PROBE_TOPIC, Buffer.alloc(128, 'a'))
      return response.code === 0 ? true : undefined
    })
    const firstStoredMs = sinceStart()
    return new MeasuredServer(plan, {
      ...(namesrvReadyMs !== undefined && { namesrvReadyMs }),
      routeMs,
      firstStoredMs,
      cpuS: cpuS(plan.processes.pids()),
    })
  }

  get label(): string {
    return this.plan.label
  }

  get namesrv(): string {
    return `127.0.0.1:${this.plan.namesrvPort}`
  }

  /** Ids of the broker's process and its child processes. */
  brokerPids(): number[] {
    return this.plan.processes.pids(this.plan.commands.at(-1)?.name)
  }

  allPids(): number[] {
    return this.plan.processes.pids()
  }

  /** Port of the broker, as returned by the NameServer. */
  async brokerPort(): Promise<number> {
    return retry(this.plan, this.plan.namesrvPort, (namesrv) => namesrv.routePort())
  }

  /**
   * Ends its processes and keeps its store for the next `start`.
   * @returns the duration in milliseconds
   */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number> {
    const beganMs = performance.now()
    await this.plan.processes.end(signal)
    return Math.round(performance.now() - beganMs)
  }

  stop(): Promise<void> {
    return this.plan.processes.stop()
  }
}

/** Repeats a request until it succeeds, on one connection that is reopened if it is lost. */
async function retry<T>(
  plan: ServerPlan,
  port: number,
  request: (connection: Remoting) => Promise<T | undefined>,
): Promise<T> {
  let connection: Remoting | undefined
  const attempt = async (): Promise<T | false> => {
    if (!connection || connection.isClosed) connection = await Remoting.open(port, undefined, plan.admin)
    return (await request(connection)) ?? false
  }
  try {
    return await plan.processes.poll<T>(attempt, {
      what: `${plan.label} on port ${port}`,
      withinMs: START_MS_MAX,
      everyMs: 3,
    })
  } finally {
    connection?.close()
  }
}
