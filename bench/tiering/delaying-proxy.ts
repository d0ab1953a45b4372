import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { parentPort, Worker, workerData } from 'node:worker_threads'
import type { TestEnd } from '../../test/harness/test-end.ts'

/**
 * Delays all bytes on their way to a loopback server, and so each request. In the consumer's thread, it would limit the rate.
 * @returns its endpoint
 */
export async function delayingProxy(t: TestEnd, endpoint: string, delayMs: number): Promise<string> {
  const worker = new Worker(new URL(import.meta.url), {
    workerData: { port: Number(new URL(endpoint).port), delayMs },
  })
  t.after(() => worker.terminate())
  const [port] = await once(worker, 'message')
  return `http://127.0.0.1:${port}`
}

if (parentPort) {
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: '127.0.0.1', port: workerData.port, noDelay: true })
    client.on('data', (chunk) => setTimeout(() => server.write(chunk), workerData.delayMs))
    for (const event of ['error', 'close']) client.on(event, () => server.destroy())
    server.on('error', () => client.destroy()).pipe(client)
  })
  proxy.listen(0, '127.0.0.1', () => parentPort?.postMessage((proxy.address() as AddressInfo).port))
}
