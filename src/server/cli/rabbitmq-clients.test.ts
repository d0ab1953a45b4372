import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { it } from 'node:test'
import type { Host } from '../../base/host.ts'
import { rabbitmqClients } from './rabbitmq-clients.ts'

it('survives a management API that closes its idle connections, and sends no change twice', async (t) => {
  const [used, methods] = [new WeakSet<object>(), [] as unknown[]]
  const server = createServer(({ method, socket, url }, response) => {
    methods.push(method)
    if (used.has(socket) || url === '/broken') socket.destroy()
    else response.end('{}')
    used.add(socket)
  })
  t.after(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const links = rabbitmqClients({} as Host, new AbortController().signal, () => ({}))
  const statusOf = async (path: string, body?: Buffer): Promise<number> =>
    (await links.request('source', new URL(path, origin), { user: 'a', password: 'b' }, body)).status

  assert.deepEqual(
    [await statusOf('/'), await statusOf('/'), await statusOf('/', Buffer.from('{}'))],
    [200, 200, 200],
  )
  assert.deepEqual(methods, ['GET', 'GET', 'GET', 'POST'])
  await assert.rejects(statusOf('/broken'), /socket hang up/)
})
