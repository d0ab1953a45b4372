import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { cpuS, endedChildrenCpuS } from '../measure/process-stats.ts'
import { interrupted, pause, poll } from '../peer/interruption.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import { Remoting, type RemotingResponse } from '../peer/remoting.ts'
import { program, ternmqPlan } from '../peer/ternmq.ts'

/** What an operation has cost. */
export interface Cost {
  /** The figure that is compared with the limit. */
  readonly ms: number
  readonly brokerCpuMs: number
  readonly commandCpuMs: number
}

const WAIT_MS_MAX = 60_000
const TOPICS_PER_REQUEST = 2000
const QUIET_MS = 200

/** A server that a case fills, with a connection to its broker. */
export class GrownServer {
  readonly connection: Remoting
  readonly brokerPort: number
  readonly #server: MeasuredServer
  readonly #storeParent: string
  readonly #pids: readonly number[]
  #topicCount = 0

  private constructor(server: MeasuredServer, storeParent: string, port: number, connection: Remoting) {
    this.#server = server
    this.#storeParent = storeParent
    this.#pids = server.brokerPids()
    this.brokerPort = port
    this.connection = connection
  }

  static async start(storeParent: string, flags: readonly string[] = []): Promise<GrownServer> {
    const plan = await ternmqPlan({ storeParent, flushDiskType: 'ASYNC_FLUSH', ternmqCommand: undefined })
    const [command] = plan.commands
    const server = await MeasuredServer.start({
      ...plan,
      commands: [{ ...command, argv: [...command.argv, ...flags] }],
    })
    const port = await server.brokerPort()
    return new GrownServer(server, storeParent, port, await Remoting.open(port))
  }

  /** A folder that is deleted with the server. */
  get dir(): string {
    return this.#server.plan.processes.dir
  }

  get namesrv(): string {
    return this.#server.namesrv
  }

  /** Starts an empty server on the same disk. */
  another(): Promise<GrownServer> {
    return GrownServer.start(this.#storeParent)
  }

  /**
   * Sends a request to the broker.
   * @throws Error if it refuses
   */
  async ask(code: number, fields: Record<string, string>, body?: object): Promise<RemotingResponse> {
    const bytes = body && (Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body)))
    const response = await this.connection.call(code, fields, WAIT_MS_MAX, bytes)
    if (response.code !== 0) throw new Error(`request ${code} failed: ${response.code} ${response.remark}`)
    return response
  }

  /** Adds topics until there are `count` of them. */
  async growTopics(count: number, queues = 8): Promise<void> {
    while (this.#topicCount < count) {
      const length = Math.min(TOPICS_PER_REQUEST, count - this.#topicCount)
      const topicConfigList = Array.from({ length }, () => {
        return {
          topicName: topicOf(this.#topicCount++),
          readQueueNums: queues,
          writeQueueNums: queues,
          perm: 6,
        }
      })
      await this.ask(18, {}, { topicConfigList })
    }
    await this.awaitRoute(topicOf(count - 1))
  }

  async awaitRoute(topic: string): Promise<void> {
    const namesrv = await Remoting.open(this.#server.plan.namesrvPort)
    try {
      await poll(async () => (await namesrv.call(105, { topic }, WAIT_MS_MAX)).code === 0, {
        what: `the route of ${topic}`,
        withinMs: WAIT_MS_MAX,
        everyMs: 20,
      })
    } finally {
      namesrv.close()
    }
  }

  /** Runs `ternmq` with this server, and returns its output. */
  async command(...words: readonly string[]): Promise<string> {
    const [node = '', ...argv] = program
    // Node.js would read these certificates at each start
    const env = { ...process.env, NAMESRV_ADDR: this.namesrv, NODE_EXTRA_CA_CERTS: undefined }
    const options = { env, maxBuffer: 2 ** 28, signal: interrupted }
    return (await promisify(execFile)(node, [...argv, ...words], options)).stdout
  }

  /** Measures an operation, after the broker has ended the work of the preparation. */
  async costOf(operation: () => Promise<void>): Promise<Cost> {
    await this.#awaitQuiet()
    const [brokerS, commandS, beganMs] = [cpuS(this.#pids), endedChildrenCpuS(), performance.now()]
    await operation()
    return {
      ms: performance.now() - beganMs,
      brokerCpuMs: Math.round((cpuS(this.#pids) - brokerS) * 1000),
      commandCpuMs: Math.round((endedChildrenCpuS() - commandS) * 1000),
    }
  }

  stop(): Promise<void> {
    this.connection.close()
    return this.#server.stop()
  }

  async #awaitQuiet(): Promise<void> {
    for (let waitedMs = 0; waitedMs < WAIT_MS_MAX; waitedMs += QUIET_MS) {
      const beforeS = cpuS(this.#pids)
      await pause(QUIET_MS)
      // the kernel counts in steps of 10 ms
      if (cpuS(this.#pids) - beforeS < 0.015) return
    }
  }
}

export function topicOf(index: number): string {
  return `grown-topic-${index}`
}

/** @throws Error if an operation has not done its work: its time would mean nothing */
export function expectCount(what: string, found: number, wanted: number): void {
  if (found !== wanted) throw new Error(`${found} ${what} instead of ${wanted}`)
}
