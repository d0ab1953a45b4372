import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { it } from 'node:test'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem } from '../harness/test-system.ts'

it('tls create prints settings with which servers and clients verify each other', async (t) => {
  const dir = `${testFolder(t)}/tls`
  const create = (...words: string[]) => new TestCli().run('tls', 'create', dir, ...words)
  for (const host of ['mq:9876', 'a b', '10.0.0.256', 'fe80::1%eth0'])
    assert.equal((await create('--host', host)).exitCode, 2, host)
  assert.ok(!existsSync(dir))
  const { out } = await create('--host', 'mq.example,192.0.2.1')
  const ca = readFileSync(`${dir}/ca.pem`, 'utf8')
  assert.doesNotMatch(ca, /PRIVATE/)
  assert.match(String(new X509Certificate(ca).subjectAltName), /localhost.*mq\.example.*192\.0\.2\.1/)
  if (process.platform !== 'win32') assert.equal(statSync(`${dir}/server.key`).mode & 0o777, 0o600)
  assert.match((await create()).error, /server\.pem exists already/)

  const settings = Object.fromEntries(
    Array.from(out.matchAll(/^ {2}(tls\w+)=(.*)/gm), (found) => found.slice(1)),
  )
  const cli = new TestCli(await TestSystem.start(t, { settings }))
  await assert.rejects(cli.json('topic', 'list'))
  cli.tls = { ca }
  await cli.json('topic', 'create', 'orders')
})
