// Contexts with users and TLS, without a server.
import assert from 'node:assert/strict'
import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { type Target, targetOf } from '#ternmq/admin/cli/contexts.ts'
import type { CliEnvironment } from '#ternmq/admin/cli/environment.ts'
import { savedForms } from '#ternmq/base/written/test-kit/test-forms.ts'
import { type Ended, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'

const [CONTEXTS, LOGINS] = ['/config/contexts.yaml', '/config/logins.yaml']
const LOGIN = { namesrv: 'a:1', user: 'root', password: 'the secret', tls: 'true' }

async function withLogin(password = LOGIN.password): Promise<TestCli> {
  const cli = new TestCli()
  cli.files.set('-', `${password}\r\n`)
  await cli.run(...'context create prod a:1 --user root --password-file - --tls true'.split(' '))
  return cli
}

function targetIn(
  { files }: TestCli,
  { context, namesrv, ...variables }: Readonly<Record<string, string>> = {},
): Promise<Target> {
  const environment: Partial<CliEnvironment> = {
    configDir: '/config',
    variables,
    readFileIfThere: (path) => (files.has(path) ? Buffer.from(files.get(path) ?? '') : undefined),
  }
  return targetOf(environment as CliEnvironment, { context, namesrv })
}

describe('the login of a context', () => {
  it('keeps any password', async () => {
    for (const password of ['null', '~', ' a: b #c ', '"\'\\', '007', '密码\t\u007f', 'a b'.repeat(100)])
      assert.deepEqual((await targetIn(await withLogin(password))).login, { ...LOGIN, password })
  })

  it('is used only if the context chooses the cluster', async () => {
    const cli = await withLogin()
    assert.deepEqual(await targetIn(cli, { context: 'prod', NAMESRV_ADDR: 'b:1' }), {
      namesrv: 'a:1',
      login: LOGIN,
    })
    assert.deepEqual(await targetIn(cli, { NAMESRV_ADDR: 'b:1' }), { namesrv: 'b:1' })
    assert.deepEqual(await targetIn(cli, { context: 'prod', namesrv: 'b:1' }), { namesrv: 'b:1' })
    await cli.run('context', 'create', 'other', 'b:1')
    assert.equal((await targetIn(cli, { context: 'other' })).login, undefined)
  })

  it('stays with its address, and does not follow a new one', async () => {
    const cli = await withLogin()
    assert.match(
      (await cli.run('context', 'add', 'prod', 'a:1', '--tls', 'false')).out,
      /user root and no TLS/,
    )
    assert.deepEqual((await targetIn(cli)).login, { ...LOGIN, tls: undefined })
    cli.files.set(CONTEXTS, 'current: prod\ncontexts:\n  prod: b:1\n')
    await assert.rejects(targetIn(cli), /prod is now b:1, but its user and TLS were saved for a:1/)
    assert.match((await cli.run('context', 'create', 'prod', 'b:1')).out, /no user and no TLS/)
    assert.deepEqual(await targetIn(cli), { namesrv: 'b:1', login: undefined })
  })

  it('is read however its file is saved, and errors do not show the password', async () => {
    const cli = await withLogin()
    for (const [form, content] of savedForms(String(cli.files.get(LOGINS)))) {
      cli.files.set(LOGINS, content)
      assert.deepEqual((await targetIn(cli)).login, LOGIN, form)
    }
    for (const line of [
      'password: "s3cret',
      'password:s3cret',
      'password: [s3cret]',
      'pasword: s3cret',
      'password: *s3cret',
      'password: !s3cret',
    ]) {
      cli.files.set(LOGINS, `prod:\n  namesrv: a:1\n  user: root\n  ${line}\n`)
      await assert.rejects(targetIn(cli), ({ message }: Error) => {
        assert.match(message, /logins\.yaml:\d/)
        assert.doesNotMatch(message, /s3cret/)
        return true
      })
    }
  })

  it('is not saved with a missing password or certificate', async () => {
    const cli = new TestCli()
    cli.files.set('key', 'no certificate')
    const create = (...flags: string[]) => cli.run('context', 'create', 'prod', 'a:1', ...flags)
    await assert.rejects(create('--user', 'root'), /give the password with --password-file/)
    await assert.rejects(create('--password-file', 'key'), /needs --user/)
    await assert.rejects(create('--tls', 'ca.pem'), /--tls must be .*ENOENT/)
    await assert.rejects(create('--tls', 'key'), /has no certificate/)
    assert.deepEqual([...cli.files.keys()], ['key'])
  })

  it('has its password in one private file, until the context is deleted [sweep]', async (t) => {
    const dir = testFolder(t)
    const folder = join(dir, 'ternmq')
    const run = (line: string): Promise<Ended> =>
      new ServerProcess(t, line.split(' '), { cwd: dir, environment: { XDG_CONFIG_HOME: dir } }).ended
    const withSecret = (): string[] =>
      readdirSync(folder).filter((name) => readFileSync(join(folder, name), 'utf8').includes('s3cret'))
    writeFileSync(join(dir, 'password'), 's3cret\n')
    writeFileSync(join(dir, 'ca.pem'), '-----BEGIN CERTIFICATE-----\n')
    for (const line of [
      'create prod a:1 --user root --password-file password',
      'create prod a:1 --tls ca.pem',
      'list',
    ]) {
      const { code, stderr, stdout } = await run(`context ${line}`)
      assert.deepEqual([code, stderr], [0, ''])
      assert.doesNotMatch(stdout, /s3cret/)
    }
    const { tls, ...others } = JSON.parse((await run('context show prod --json')).stdout)
    assert.deepEqual(others, { name: 'prod', namesrv: 'a:1', current: true, user: 'root' })
    assert.match(tls, /^\/.*\/ca\.pem$/)
    assert.deepEqual(withSecret(), ['logins.yaml'])
    const path = join(folder, 'logins.yaml')
    assert.equal(statSync(path).mode & 0o777, 0o600)
    chmodSync(path, 0o644)
    assert.match((await run('context list')).stderr, /other users have access to it\. Run chmod 600/)
    chmodSync(path, 0o600)
    assert.equal((await run('context delete prod')).code, 0)
    assert.deepEqual(withSecret(), [])
  })
})
