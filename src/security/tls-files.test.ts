import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { chmodSync, copyFileSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { keyFiles } from '../base/host/real/real-key-files.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { testPem, testPemPath } from '../base/host/test-kit/test-pem.ts'
import { savedForms } from '../base/written/test-kit/test-forms.ts'
import { type SecuritySettings, securitySettings } from './security-settings.ts'
import { TlsFiles } from './tls-files.ts'

/** Settings for TLS with copies of certificate and key that the test can change. */
class Setup {
  readonly dir: string
  readonly clock = new VirtualClock(Date.UTC(2025, 5, 1))
  readonly logged: string[] = []

  constructor(t: TestContext) {
    this.dir = mkdtempSync(join(tmpdir(), 'ternmq-tls-'))
    t.after(() => rmSync(this.dir, { recursive: true }))
    this.put('server')
  }

  put(name: string): void {
    copyFileSync(testPemPath(`${name}.pem`), join(this.dir, 'server.pem'))
    copyFileSync(testPemPath(`${name}.key`), join(this.dir, 'server.key'))
  }

  files(given: Record<string, string> = {}, platform = 'linux'): TlsFiles {
    const note = (_: object, text: string): number => this.logged.push(text)
    const log = { debug() {}, info: note, warn: note, error: note }
    const file: Record<string, string> = {
      tlsServerCertPath: join(this.dir, 'server.pem'),
      tlsServerKeyPath: join(this.dir, 'server.key'),
      ...given,
    }
    const values = Object.entries(securitySettings).map(([name, { fallback, parse }]) => {
      const text = file[name]
      return [name, text === undefined ? fallback : parse(name, text)]
    })
    const config: SecuritySettings = Object.fromEntries(values)
    return new TlsFiles(config, { clock: this.clock, log }, keyFiles(platform))
  }
}

describe('TlsFiles', () => {
  it('are unused without a certificate, or if TLS is disabled', (t) => {
    const setup = new Setup(t)
    assert.equal(setup.files({ tlsServerCertPath: '', tlsServerKeyPath: '' }).security, undefined)
    assert.equal(setup.files({ tlsServerMode: 'disabled' }).security, undefined)
    assert.equal(setup.files().security?.server?.mode, 'permissive')
    assert.equal(setup.files().security?.client, undefined)
    assert.equal(setup.files({ tlsEnable: 'true' }).security?.client?.verifiesServer, true)
  })

  it('are reported if other users can read the key, except on Windows, which has no file modes', (t) => {
    const setup = new Setup(t)
    chmodSync(join(setup.dir, 'server.key'), 0o644)
    setup.files({}, 'win32')
    assert.deepEqual(setup.logged, [])
    setup.files()
    assert.deepEqual(setup.logged, ['other users can read the private key'])
  })

  it('are read however they are saved', (t) => {
    const setup = new Setup(t)
    for (const [form, content] of savedForms(testPem('server.pem').replace(/^(?=.)/gm, '  '))) {
      writeFileSync(join(setup.dir, 'server.pem'), content)
      assert.equal(setup.files().security?.server?.credentials.certificate, testPem('server.pem'), form)
    }
  })

  it('are refused with their name and the reason', (t) => {
    const setup = new Setup(t)
    const encrypted = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' } as const
    const cases: [string, string | Buffer, RegExp][] = [
      ['server.pem', '', /tlsServerCertPath .*server\.pem is empty/],
      ['server.pem', new X509Certificate(testPem('server.pem')).raw, /server\.pem is DER or PFX, not PEM/],
      ['server.pem', testPem('server.key'), /server\.pem has no certificate.* swapped/],
      ['server.pem', testPem('server.pem').slice(0, 200), /server\.pem or .* is damaged/],
      ['server.key', testPem('client.key'), /server\.key is not the key of the first certificate/],
      ['server.key', createPrivateKey(testPem('server.key')).export(encrypted), /set tlsServerKeyPassword/],
    ]
    for (const [name, content, message] of cases) {
      setup.put('server')
      writeFileSync(join(setup.dir, name), content)
      assert.throws(() => setup.files(), { kind: 'badSetting', message })
    }
  })

  it('are read again within ten seconds after a change', async (t) => {
    const setup = new Setup(t)
    const files = setup.files()
    const certificate = (): string | undefined => files.security?.server?.credentials.certificate
    files.watch()
    await setup.clock.advance(30_000)
    assert.equal(certificate(), testPem('server.pem'))
    setup.put('server-2')
    await setup.clock.advance(10_001)
    assert.equal(certificate(), testPem('server-2.pem'))
    files.stop()
    setup.put('server')
    await setup.clock.advance(30_000)
    assert.equal(certificate(), testPem('server-2.pem'))
  })

  it('stay in use if the new files are invalid', (t) => {
    const setup = new Setup(t)
    const files = setup.files()
    setup.logged.length = 0
    writeFileSync(join(setup.dir, 'server.pem'), testPem('server-2.pem'))
    files.reload()
    files.reload()
    assert.deepEqual(setup.logged, ['changed certificate or key is invalid; keeping the previous one'])
    assert.equal(files.security?.server?.credentials.certificate, testPem('server.pem'))
    writeFileSync(join(setup.dir, 'server.key'), testPem('server-2.key'))
    files.reload()
    assert.equal(files.security?.server?.credentials.certificate, testPem('server-2.pem'))
  })

  it('stay in use until the new certificate is valid, and if it has expired', (t) => {
    const setup = new Setup(t)
    const files = setup.files()
    const certificate = (): string | undefined => files.security?.server?.credentials.certificate
    setup.logged.length = 0
    setup.clock.setWallMs(Date.UTC(2024, 11, 31))
    setup.put('server-of-2025')
    files.reload()
    files.reload()
    assert.equal(certificate(), testPem('server.pem'))
    setup.clock.setWallMs(Date.UTC(2025, 0, 2))
    files.reload()
    assert.equal(certificate(), testPem('server-of-2025.pem'))
    setup.put('server')
    files.reload()
    setup.clock.setWallMs(Date.UTC(2026, 0, 2))
    setup.put('server-of-2025')
    files.reload()
    files.reload()
    assert.equal(certificate(), testPem('server.pem'))
    const refused = 'changed certificate or key is invalid; keeping the previous one'
    const used = 'certificate read again'
    assert.deepEqual(setup.logged, [refused, used, used, refused])
  })

  it('may have expired authorities, unless those are new', (t) => {
    const setup = new Setup(t)
    const trusted = join(setup.dir, 'ca.pem')
    copyFileSync(testPemPath('server-of-2025.pem'), trusted)
    setup.clock.setWallMs(Date.UTC(2026, 0, 2))
    const files = setup.files({ tlsServerTrustCertPath: trusted })
    assert.match(setup.logged.at(-1) ?? '', /tlsServerTrustCertPath .*ca\.pem expired on Jan .* 2026 GMT/)
    const inUse = (): (string | undefined)[] => {
      const credentials = files.security?.server?.credentials
      return [credentials?.certificate, credentials?.trusted]
    }
    setup.put('server-2')
    files.reload()
    assert.deepEqual(inUse(), [testPem('server-2.pem'), testPem('server-of-2025.pem')])
    // one valid authority is enough
    const both = testPem('server-of-2025.pem') + testPem('ca.pem')
    writeFileSync(trusted, both)
    files.reload()
    assert.deepEqual(inUse(), [testPem('server-2.pem'), both])
    writeFileSync(trusted, testPem('server-of-2025.pem'))
    files.reload()
    assert.deepEqual(inUse(), [testPem('server-2.pem'), both])
  })

  it('are used at a start although they have expired, with a warning', (t) => {
    const setup = new Setup(t)
    setup.put('server-of-2025')
    setup.clock.setWallMs(Date.UTC(2026, 0, 2))
    assert.ok(setup.files({ tlsServerMode: 'enforcing' }).security?.server)
    assert.match(
      setup.logged.at(-1) ?? '',
      /tlsServerCertPath .*server\.pem expired on Jan .*: replace the file/,
    )
  })

  it('are logged once if they cannot be accessed', (t) => {
    const setup = new Setup(t)
    const files = setup.files()
    setup.logged.length = 0
    const path = join(setup.dir, 'server.pem')
    rmSync(path)
    symlinkSync(path, path)
    files.reload()
    files.reload()
    assert.deepEqual(setup.logged, ['changed certificate or key is invalid; keeping the previous one'])
    assert.throws(() => setup.files(), { kind: 'badSetting', message: /server\.pem cannot be read/ })
  })

  it('are refused with settings that contradict them', (t) => {
    const setup = new Setup(t)
    const refused: readonly (readonly [Record<string, string>, RegExp])[] = [
      [{ tlsServerMode: 'enforcing', tlsServerCertPath: '' }, /enforcing requires tlsServerCertPath/],
      [{ tlsServerNeedClientAuth: 'require' }, /require requires tlsServerTrustCertPath/],
      [{ tlsServerKeyPath: testPemPath('client.key') }, /is not the key of/],
      [{ tlsServerKeyPath: join(setup.dir, 'missing') }, /tlsServerKeyPath .*missing does not exist/],
      [
        { tlsServerKeyPath: testPemPath('server-encrypted.key'), tlsServerKeyPassword: 'wrong' },
        /is encrypted/,
      ],
    ]
    for (const [given, message] of refused)
      assert.throws(() => setup.files(given), { kind: 'badSetting', message })
    for (const tlsServerKeyPassword of ['test-only', '"test-only"'])
      assert.ok(setup.files({ tlsServerKeyPath: testPemPath('server-encrypted.key'), tlsServerKeyPassword }))
  })

  it('are logged if other users can read a key', (t) => {
    const setup = new Setup(t)
    setup.files()
    assert.deepEqual(setup.logged, ['other users can read the private key'])
  })
})
