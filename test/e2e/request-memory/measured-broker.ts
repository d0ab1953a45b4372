import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import type { Endpoint } from '#ternmq/base/host.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { requestFrame } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { FREE_PORTS, ServerProcess } from '../../harness/server-process.ts'
import { type TestEnd, testFolder } from '../../harness/test-end.ts'

export const MIB = 1024 * 1024

type Port = 'namesrv' | 'broker' | 'grpc' | 'kafka' | 'http'

/** A process with default settings, and the topic `orders` with 100 partitions. */
export interface MeasuredBroker {
  at(port: Port): Endpoint
  /** Its highest RSS so far. Throws if it has ended. */
  peakMiB(): number
  kill(): Promise<unknown>
}

/** Costly requests by their names. Each function waits for the response. */
export type Requests = Readonly<Record<string, (broker: MeasuredBroker) => Promise<unknown>>>

export async function measuredBroker(t: TestEnd): Promise<MeasuredBroker> {
  const args = ['start', ...FREE_PORTS, '--kafka-listen-port', '0', '--store-path-root-dir', testFolder(t)]
  const server = new ServerProcess(t, args)
  const ready = await server.logged('ready')
  const at = (port: Port): Endpoint => ({ host: '127.0.0.1', port: (ready[port] as Endpoint).port })
  await exchange(
    at('kafka'),
    requestFrame(CreateTopics, { topics: [{ name: 'orders', partitionCount: 100 }] }),
  )
  const peakMiB = (): number =>
    Math.ceil(Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))?.[1]) / 1024)
  return { at, peakMiB, kill: () => server.stop('SIGKILL') }
}

/** Sends a frame of remoting or Kafka on a new connection. Rejects unless a whole frame comes back. */
export function exchange(to: Endpoint, frame: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const socket = connect(to)
    const chunks: Buffer[] = []
    let bytes = 0
    socket.on('error', reject).on('close', () => reject(new Error('closed without a response')))
    socket.on('data', (chunk: Buffer) => {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes < 4 || bytes < 4 + Buffer.concat(chunks, 4).readInt32BE()) return
      resolve(Buffer.concat(chunks))
      socket.destroy()
    })
    socket.write(frame)
  })
}

/** JSON values of at most this size that need much memory for it. */
export const COSTLY_JSON: Readonly<Record<string, (bytes: number) => string>> = {
  nesting: (bytes) => '['.repeat(bytes / 2) + ']'.repeat(bytes / 2),
  objects: (bytes) => listOf('{}', bytes),
  arrays: (bytes) => listOf('[[[[0]]]]', bytes),
  'numbers as keys': (bytes) => listOf('{"1000":0}', bytes),
  keys: (bytes) =>
    `{${Array.from({ length: bytes / 10 }, (_, index) => `"k${index.toString(36)}":0`).join()}}`,
  escapes: (bytes) => `"${'a\\n'.repeat(bytes / 3 - 1)}"`,
}

function listOf(item: string, bytes: number): string {
  return `[${`${item},`.repeat(bytes / (item.length + 1) - 1)}0]`
}
