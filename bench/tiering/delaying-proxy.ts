import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import type { TestEnd } from '../../test/harness/test-end.ts'

/** Delays all bytes on their way to a loopback server, and so each request. @returns its endpoint */
export async function delayingProxy(t: TestEnd, endpoint: string, delayMs: number): Promise<string> {
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: '127.0.0.1', port: Number(new URL(endpoint).port), noDelay: true })
    client.on('data', (chunk) => setTimeout(() => server.write(chunk), delayMs))
    for (const event of ['error', 'close']) client.on(event, () => server.destroy())
    server.on('error', () => client.destroy()).pipe(client)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close())
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
}
