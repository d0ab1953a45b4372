// `npm run test:keycloak`: one role of a real Keycloak gives each protocol its own resources, and nothing else.
// It requires JDK 17 and Maven, which downloads Keycloak into the cache of CI.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { Refused } from '../gateways/drivers/driver.ts'
import { drivers } from '../gateways/drivers/drivers.ts'
import { PORTS } from '../gateways/sites.ts'
import { CACHE } from '../harness/conda.ts'
import { eventually } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { runSuite } from '../harness/report.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem } from '../harness/test-system.ts'

const VERSION = '26.7.3'

const AUDIENCE = {
  name: 'audience',
  protocol: 'openid-connect',
  protocolMapper: 'oidc-audience-mapper',
  config: { 'included.custom.audience': 'ternmq', 'access.token.claim': 'true' },
}

const CLIENTS = { billing: [AUDIENCE], unmapped: [] }

const REALM = {
  realm: 'mq',
  enabled: true,
  roles: { realm: [{ name: 'mq-billing' }] },
  clients: Object.entries(CLIENTS).map(([clientId, protocolMappers]) => ({
    clientId,
    secret: clientId,
    serviceAccountsEnabled: true,
    protocolMappers,
  })),
  users: Object.keys(CLIENTS).map((id) => ({
    username: `service-account-${id}`,
    enabled: true,
    serviceAccountClientId: id,
    realmRoles: ['mq-billing'],
  })),
}

/** @returns the address of the realm */
async function startKeycloak(t: TestContext, folder: string): Promise<string> {
  const archive = join(CACHE, `keycloak-quarkus-dist-${VERSION}.tar.gz`)
  const artifact = `-Dartifact=org.keycloak:keycloak-quarkus-dist:${VERSION}:tar.gz`
  if (!existsSync(archive))
    execFileSync('mvn', ['-q', '-B', 'dependency:copy', artifact, `-DoutputDirectory=${CACHE}`], {
      cwd: folder,
    })
  execFileSync('tar', ['-xzf', archive, '--strip-components=1', '-C', folder])
  mkdirSync(join(folder, 'data/import'), { recursive: true })
  writeFileSync(join(folder, 'data/import/mq-realm.json'), JSON.stringify(REALM))
  const { spare: port } = await freePorts()
  const flags = ['start-dev', '--import-realm', '--http-host=127.0.0.1', `--http-port=${port}`]
  const keycloak = spawn(join(folder, 'bin/kc.sh'), flags, { stdio: 'ignore' })
  const exited = once(keycloak, 'exit')
  t.signal.addEventListener('abort', () => keycloak.kill('SIGKILL'))
  t.after(() => keycloak.kill('SIGKILL') && exited)
  const url = `http://127.0.0.1:${port}/realms/mq`
  await eventually(async () => (await fetch(url)).ok, { everyMs: 500, withinMs: 300_000 })
  return url
}

async function tokenOf(url: string, id: string): Promise<string> {
  const body = new URLSearchParams({ grant_type: 'client_credentials', client_id: id, client_secret: id })
  const response = await fetch(`${url}/protocol/openid-connect/token`, { method: 'POST', body })
  return ((await response.json()) as { access_token: string }).access_token
}

await runSuite('keycloak', async (report) => {
  await report.check('a mapped role gives each protocol its own resources', async (t) => {
    const folder = testFolder(t)
    const [url, identityFile] = [await startKeycloak(t, folder), join(folder, 'identity.yaml')]
    const issuer = {
      url,
      audience: 'ternmq',
      userClaim: 'preferred_username',
      rolesClaim: 'realm_access.roles',
    }
    writeFileSync(
      identityFile,
      JSON.stringify({ issuers: [{ ...issuer, roles: { 'mq-billing': 'billing' } }] }),
    )
    const { linePort: _, ...ports } = PORTS
    const system = await TestSystem.start(t, {
      settings: { ...GUARDED, ...ports, identityFile },
      onDisk: true,
    })
    const cli = new TestCli(system)
    cli.credentials = ROOT
    for (const topic of ['orders', 'payroll'])
      await cli.json('topic', 'create', topic, '--queues', '1', '--config', 'ternmq.protected.name=true')
    await cli.json('acl', 'grant', 'Role:billing', 'Topic:orders,Group:billing,Vhost:/,Mqtt:#', 'All')
    const token = await tokenOf(url, 'billing')
    for (const { connect, port, protocol, usesQueues } of drivers.filter(
      (each) => each.protocol !== 'line',
    )) {
      const client = await connect(system.addressOf(port ?? protocol), {
        accessKey: protocol,
        secretKey: token,
        securityToken: token,
      })
      const name = usesQueues ? protocol : 'orders'
      await client.send(name, 'own')
      assert.equal((await client.receive('billing', name)).text, 'own', protocol)
      await assert.rejects(client.send('payroll', 'foreign'), Refused, protocol)
      await client.close()
    }
    cli.files.set('token', await tokenOf(url, 'unmapped'))
    assert.match(
      (await cli.run('acl', 'test', 'x', 'Topic:orders', 'Pub', '--token-file', 'token', '--json')).out,
      /audience mapper/,
    )
  })
})
