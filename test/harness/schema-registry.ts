import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { FOLDER, responses } from '../vectors/confluent/recorded.ts'
import { type TestEnd, testFolder } from './test-end.ts'

export const REGISTRY_SECRET = 'secret-of-the-registry'

/** The id for which the registry redirects to schema 1. */
export const REDIRECTED_ID = 77

/** Serves the recorded schemas, and returns the path of a schemas file that names this registry. */
export async function startRegistry(t: TestEnd): Promise<string> {
  const server = createServer(({ headers, url = '' }, response) => {
    const found = responses[url.slice(1).replace(/\?.*/, '')]
    if (headers.authorization !== `Bearer ${REGISTRY_SECRET}`) response.writeHead(401)
    else if (url.endsWith(`/${REDIRECTED_ID}`)) response.writeHead(302, { location: '/schemas/ids/1' })
    else response.writeHead(found ? 200 : 404)
    response.end(JSON.stringify(found ?? {}))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  const path = join(testFolder(t), 'schemas.yaml')
  const content = {
    registry: { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, token: REGISTRY_SECRET },
    importPaths: [FOLDER],
    queues: { invoices: { schema: `${FOLDER}/shop/payment.proto`, type: 'shop.Payment' } },
  }
  writeFileSync(path, JSON.stringify(content))
  return path
}
