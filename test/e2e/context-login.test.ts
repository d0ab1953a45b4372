import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { type Ended, ServerProcess } from '../harness/server-process.ts'
import { Ending, testFolder } from '../harness/test-end.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

it('one context replaces the variables of a server with users and TLS [sweep]', async (t) => {
  const afterBroker = new Ending()
  const dir = testFolder(afterBroker)
  const run = (line: string, variables: Readonly<Record<string, string>> = {}): Promise<Ended> =>
    new ServerProcess(t, line.split(' '), { cwd: dir, environment: { XDG_CONFIG_HOME: dir, ...variables } })
      .ended
  const succeeds = async (line: string): Promise<string> => {
    const { code, stderr, stdout } = await run(line)
    assert.equal(code, 0, `${line}: ${stderr}`)
    return stdout
  }
  await succeeds('tls create tls')
  const { namesrv } = await TestSystem.start(t, {
    settings: {
      ...GUARDED,
      tlsServerMode: 'enforcing',
      tlsServerCertPath: join(dir, 'tls/server.pem'),
      tlsServerKeyPath: join(dir, 'tls/server.key'),
      tlsEnable: 'true',
      tlsClientTrustCertPath: join(dir, 'tls/ca.pem'),
    },
  })
  // A running broker would log an error for the deleted certificate.
  t.after(() => afterBroker.run())
  writeFileSync(join(dir, 'password'), ROOT.secretKey)
  await succeeds(
    `context create prod ${namesrv} --user ${ROOT.accessKey} --password-file password --tls tls/ca.pem`,
  )

  for (const typo of ['--allow Pub', '--allow Publish --on Topic:orders', '--allow Pub --on Topik:orders'])
    assert.notEqual((await run(`user create shop --password long-enough ${typo}`)).code, 0, typo)
  assert.doesNotMatch(await succeeds('user list'), /\bshop\b/)
  await succeeds('user create shop --password long-enough --allow Pub --on Topic:orders,Queue:jobs')
  assert.match(await succeeds('acl list --subject User:shop'), /Topic:orders +Pub +Allow/)
  assert.equal((await run('user create shop --password another-one --allow All --on Topic:orders')).code, 1)
  assert.doesNotMatch(await succeeds('acl list --subject User:shop'), /\bAll\b/)
  assert.match(await succeeds('user list'), /\bshop\b/)
  const shown: { user: string }[] = JSON.parse(await succeeds('user show shop --json'))
  assert.deepEqual(
    shown.map(({ user }) => user),
    ['shop'],
  )
  const asShop = await run('user list', { TERNMQ_ACCESS_KEY: 'shop', TERNMQ_SECRET_KEY: 'long-enough' })
  assert.equal(asShop.code, 1, 'the variables have precedence')
  const byAddress = await run(`user list -n ${namesrv}`, { TERNMQ_TLS: 'tls/ca.pem' })
  assert.match(byAddress.stderr, /Set TERNMQ_ACCESS_KEY/)
  await succeeds('user delete shop --yes')
  assert.doesNotMatch(await succeeds('user list'), /\bshop\b/)
})
