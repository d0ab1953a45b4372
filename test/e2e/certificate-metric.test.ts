import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import type { AddressInfo } from 'node:net'
import { it } from 'node:test'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

it('a metric has the time at which the certificate of a broker expires [sweep]', async (t) => {
  const tls = [
    '--tls-server-cert-path',
    testPemPath('server.pem'),
    '--tls-server-key-path',
    testPemPath('server.key'),
  ]
  const server = new ServerProcess(t, [
    'start',
    ...FREE_PORTS,
    '--store-path-root-dir',
    testFolder(t),
    ...tls,
  ])
  const { port } = (await server.logged('ready', 'namesrv')).http as AddressInfo
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
  const found = page.matchAll(/^ternmq_certificate_expiry_timestamp_seconds\{.*kind="(\w+)".*\} (\d+)$/gm)
  assert.deepEqual(
    Array.from(found, ([, use, seconds]) => [use, 1000 * Number(seconds)]),
    [['server', Date.parse(new X509Certificate(testPem('server.pem')).validTo)]],
  )
})
