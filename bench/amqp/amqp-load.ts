import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { type ConfirmChannel, connect } from 'amqplib'
import { cpuS, endedChildrenCpuS } from '../measure/process-stats.ts'
import { loadProgram } from '../parts/bench.ts'
import { interrupted } from '../peer/interruption.ts'
import { certificatePath } from '../peer/security.ts'
import type { Server } from './servers.ts'

const program = loadProgram('amqp')
const LOAD_MS_MAX = 600_000

/** The flags of load/main.go. */
export interface Load {
  readonly load: 'flow' | 'fill' | 'declare' | 'spread' | 'count'
  readonly queue?: string
  readonly type?: 'classic' | 'quorum'
  readonly count?: number
  readonly seconds?: number
  readonly bodyBytes?: number
  readonly inFlight?: number
  readonly coalesces?: boolean
}

/** The CPU times are per message or queue. */
export interface LoadFigures {
  readonly count: number
  readonly perS: number
  readonly cpuUs: number
  readonly clientCpuUs: number
}

export async function runLoad(server: Server, load: Load): Promise<LoadFigures> {
  const flags = Object.entries({ ...load, url: server.url, ca: certificatePath('ca.pem') })
  const args = flags.map(([name, value]) => `-${name}=${value}`)
  const [serverS, clientS] = [cpuS(server.pids()), endedChildrenCpuS()]
  const { stdout } = await promisify(execFile)(program, args, { signal: interrupted, timeout: LOAD_MS_MAX })
  const { count, seconds }: { count: number; seconds: number } = JSON.parse(stdout)
  return {
    count,
    perS: count / seconds,
    cpuUs: ((cpuS(server.pids()) - serverS) * 1e6) / count,
    clientCpuUs: ((endedChildrenCpuS() - clientS) * 1e6) / count,
  }
}

/** Adds messages of 256 bytes to the queue `backlog`. */
export function fillBacklog(server: Server, count: number): Promise<LoadFigures> {
  return runLoad(server, { load: 'fill', queue: 'backlog', count, coalesces: true })
}

/** Passes a channel of a new connection to `use`, and drops the connection afterwards. */
export async function withChannel<Result>(
  { url }: Server,
  use: (channel: ConfirmChannel) => Promise<Result>,
): Promise<Result> {
  const end = new AbortController()
  const options = { noDelay: true, signal: end.signal }
  try {
    const connection = await connect(url, options)
    return await new Promise((resolve, reject) => {
      connection.on('error', reject)
      connection
        .createConfirmChannel()
        .then((channel) => use(channel.on('error', reject)))
        .then(resolve, reject)
    })
  } finally {
    end.abort()
  }
}

export async function backlogCount(server: Server): Promise<number> {
  return (await withChannel(server, (channel) => channel.checkQueue('backlog'))).messageCount
}
