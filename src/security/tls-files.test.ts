import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, copyFileSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { connect, type TLSSocket } from 'node:tls'
import { keyFiles } from '../base/host/real/real-key-files.ts'
import { RealNet } from '../base/host/real/real-net.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { testPem, testPemPath } from '../base/host/test-kit/test-pem.ts'
import type { Endpoint, NetSecurity } from '../base/host.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import { savedForms } from '../base/written/test-kit/test-forms.ts'
import { type SecuritySettings, securitySettings } from './security-settings.ts'
import { TestCertificate } from './test-kit/test-authority.ts'
import { TlsFiles } from './tls-files.ts'

/** Settings for TLS with copies of certificate and key that the test can change. */
class Setup {
  readonly dir: string
  readonly clock = new VirtualClock(Date.UTC(2025, 5, 1))
  readonly keyFiles = { ...keyFiles('linux') }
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

  files(given: Record<string, string> = {}, platform?: string): TlsFiles {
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
    return new TlsFiles(config, { clock: this.clock, log }, platform ? keyFiles(platform) : this.keyFiles)
  }
}

describe('revocation lists', () => {
  const root = new TestCertificate('root')
  const middle = new TestCertificate('middle', root, true)
  const other = new TestCertificate('other')
  const [first, second] = [new TestCertificate('a', root), new TestCertificate('b', root)]
  const [below, stranger] = [new TestCertificate('c', middle), new TestCertificate('d', other)]
  const TRUSTED = root.cert + middle.cert + other.cert

  /** @param list none: the setting is empty */
  function open(t: TestContext, list?: string | Buffer, trusted = TRUSTED, more = {}) {
    const setup = new Setup(t)
    const [tlsServerCrlPath, tlsServerTrustCertPath] = [join(setup.dir, 'crl'), join(setup.dir, 'ca.pem')]
    writeFileSync(tlsServerTrustCertPath, trusted)
    if (list !== undefined) writeFileSync(tlsServerCrlPath, list)
    const paths = { tlsServerTrustCertPath, ...(list !== undefined && { tlsServerCrlPath }) }
    const files = setup.files({ tlsServerNeedClientAuth: 'optional', ...paths, ...more })
    const verdictOf = ({ cert }: TestCertificate): string => {
      let verdict = 'accepted'
      files.security?.server?.credentials.revocations?.watch(
        [new X509Certificate(cert)],
        'client',
        (reason) => {
          verdict = /revoked|expired|no revocation list/.exec(reason)?.[0] ?? reason
        },
      )()
      return verdict
    }
    const change = (content: string | Buffer): void => {
      writeFileSync(tlsServerCrlPath, content)
      files.reload()
    }
    return { setup, files, change, verdicts: () => [first, second, below, stranger].map(verdictOf).join() }
  }

  async function listening(t: TestContext, security: NetSecurity | undefined): Promise<Endpoint> {
    const listener = await new RealNet(SILENT_LOG, security).listen(
      { host: '127.0.0.1', port: 0 },
      (each) => {
        t.after(() => each.destroy())
        each.start({
          data: () => each.write(Buffer.from(`${each.tls?.commonName}`)),
          drained() {},
          closed() {},
        })
      },
    )
    t.after(() => listener.close())
    return listener.endpoint
  }

  it('are not complete as a delta, or with an unknown critical extension', (t) => {
    for (const id of ['2.5.29.27', '1.2.3.4']) {
      const part = root.derList([second], undefined, id)
      const { change, files, verdicts } = open(t, part)
      assert.match(verdicts(), /^no revocation list,revoked/)
      assert.match(files.warning, /CN=root is a delta, or has an unknown critical extension/)
      change(Buffer.concat([root.derList(), part]))
      assert.match(verdicts(), /^accepted,revoked/)
    }
    assert.match(open(t, root.derList([second], undefined, '2.5.29.28')).verdicts(), /^accepted,revoked/)
  })

  it('are damaged if a marker is cut off', (t) => {
    for (let length = 1; length < 30; length++) {
      const cut = middle.list().slice(0, length)
      assert.throws(() => open(t, root.list() + cut), /damaged, cut off/)
      assert.throws(() => open(t, undefined, TRUSTED + cut), /damaged, cut off/)
    }
  })

  it('stay in use, with a warning, when the files lose them', (t) => {
    const lost = /^the revocation list of CN=root is no longer in the files/
    const { change, files, setup, verdicts } = open(t, middle.list() + root.list([first]))
    change(middle.list())
    assert.match(verdicts(), /^revoked,accepted,accepted/)
    assert.match(files.warning, lost)
    assert.ok(setup.logged.some((line) => lost.test(line)))
    change(middle.list() + root.list())
    assert.deepEqual([files.warning, verdicts().split(',')[0]], ['', 'accepted'])

    const inTrust = open(t, undefined, TRUSTED + root.list([first]))
    writeFileSync(join(inTrust.setup.dir, 'ca.pem'), TRUSTED)
    inTrust.files.reload()
    assert.match(inTrust.verdicts(), /^revoked,accepted/)
    assert.match(inTrust.files.warning, lost)
  })

  it('and certificates are read again after a failure that leaves the files as they are', (t) => {
    const { change, files, setup, verdicts } = open(t, root.list())
    const read = t.mock.method(setup.keyFiles, 'read', () => assert.fail('EACCES'))
    setup.logged.length = 0
    setup.put('server-2')
    change(root.list([first]))
    files.reload()
    assert.deepEqual([setup.logged.length, verdicts().split(',')[0]], [2, 'accepted'])
    read.mock.restore()
    files.reload()
    assert.deepEqual([files.warning, verdicts().split(',')[0]], ['', 'revoked'])
    assert.equal(files.security?.server?.credentials.certificate, testPem('server-2.pem'))
  })

  it('are read as PEM in each form, as DER, and several from one file', (t) => {
    const lists = savedForms(root.list([first]) + middle.list()).values()
    for (const list of [...lists, Buffer.concat([root.derList([first]), middle.derList()])])
      assert.equal(open(t, list).verdicts(), 'revoked,accepted,accepted,no revocation list')
  })

  it('revoke all certificates of a revoked authority', (t) => {
    const lists = root.list([middle]) + middle.list() + other.list()
    assert.equal(open(t, lists).verdicts(), 'accepted,accepted,revoked,accepted')
  })

  it('in the trust file only revoke', (t) => {
    const { verdicts } = open(t, undefined, TRUSTED + root.list([second], Date.UTC(2025, 0, 1)))
    assert.equal(verdicts(), 'accepted,revoked,accepted,accepted')
  })

  it('cause a warning before they expire, and refuse their clients after that', (t) => {
    const { files, setup, verdicts } = open(t, root.list([], Date.UTC(2025, 7, 1)) + middle.list())
    assert.equal(files.warning, '')
    setup.clock.setWallMs(Date.UTC(2025, 6, 25))
    assert.match(files.warning, /^the revocation list of CN=root expires on 2025-08-01/)
    assert.equal(verdicts(), 'accepted,accepted,accepted,no revocation list')
    setup.clock.setWallMs(Date.UTC(2025, 7, 2))
    assert.equal(verdicts(), 'expired,expired,accepted,no revocation list')
    setup.clock.setWallMs(Date.UTC(2124, 5, 1))
    assert.match(files.warning, /^the certificate .*server.pem expired on 2124/)
  })

  it('that are invalid prevent a start, and leave the previous ones in use', (t) => {
    const [pem, bytes] = [root.list(), root.derList()]
    const cut = Array.from(bytes, (_, length) => bytes.subarray(0, length))
    const forged = new TestCertificate('root').list()
    const { change, files, verdicts } = open(t, root.list([first]))
    for (const list of [
      ...cut,
      pem + pem.slice(0, -30),
      forged,
      root.cert,
      new X509Certificate(root.cert).raw,
    ]) {
      change(list)
      assert.match(files.warning, /^tlsServerCrlPath .*; the previous lists are in use$/)
      assert.match(verdicts(), /^revoked,accepted/)
    }
    assert.throws(() => open(t, forged), /no authority in tlsServerTrustCertPath has signed/)
    assert.throws(
      () => open(t, pem, TRUSTED, { tlsServerNeedClientAuth: 'none' }),
      /requires TLS with client/,
    )
    change(pem)
    assert.deepEqual([files.warning, verdicts().split(',')[0]], ['', 'accepted'])
  })

  function dialer(t: TestContext, at: Endpoint, maxVersion: 'TLSv1.2' | 'TLSv1.3') {
    return ({ cert, key }: Pick<TestCertificate, 'cert' | 'key'>, session?: Buffer) => {
      const socket = connect({
        ...at,
        ca: testPem('ca.pem'),
        cert,
        key,
        maxVersion,
        ...(session && { session }),
      })
      t.after(() => socket.destroy())
      return socket.on('error', () => undefined)
    }
  }

  const nameAt = (socket: TLSSocket): Promise<string> =>
    new Promise((resolve) => {
      socket.once('data', (name) => resolve(`${name}`)).once('close', () => resolve('closed'))
      socket.write('?')
    })

  const successor = new TestCertificate('middle', root, true)
  const heir = new TestCertificate('e', successor)
  const old = { key: below.key, cert: below.cert + middle.cert }
  const renewed = { key: heir.key, cert: heir.cert + successor.cert }

  it('tell a revoked authority from its successor with the same name', async (t) => {
    for (const trusted of [root.cert + successor.cert, root.cert + middle.cert + successor.cert]) {
      const { files } = open(t, root.list([middle]) + successor.list(), trusted)
      const dial = dialer(t, await listening(t, files.security), 'TLSv1.3')
      assert.deepEqual(await Promise.all([dial(old), dial(renewed)].map(nameAt)), ['closed', 'e'])
      assert.equal(files.warning, '')
    }
  })

  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const)
    it(`apply to authorities that only the client sends, with ${maxVersion}`, async (t) => {
      const { files, setup } = open(t, undefined, root.cert)
      const dial = dialer(t, await listening(t, files.security), maxVersion)
      const [stolen, kept] = [dial(old), dial(renewed)]
      const [[session]] = await Promise.all([once(stolen, 'session'), nameAt(stolen), nameAt(kept)])
      const resumed = dial(old, session)
      assert.deepEqual([await nameAt(resumed), resumed.isSessionReused()], ['c', true])
      writeFileSync(join(setup.dir, 'ca.pem'), root.cert + root.list([middle]))
      files.reload()
      const after = await Promise.all([stolen, resumed, dial(old, session), dial(old), kept].map(nameAt))
      assert.deepEqual(after, ['closed', 'closed', 'closed', 'closed', 'e'])
      const fresh = dial(renewed)
      await nameAt(fresh)
      const again = dial(renewed, fresh.getSession())
      assert.deepEqual([await nameAt(again), again.isSessionReused()], ['e', false])
    })

  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const)
    it(`close open connections, and refuse resumed sessions of ${maxVersion}`, async (t) => {
      const { change, files } = open(t, root.list())
      const dial = dialer(t, await listening(t, files.security), maxVersion)
      const [stolen, kept] = [dial(first), dial(second)]
      const [[session], ...names] = await Promise.all([once(stolen, 'session'), nameAt(stolen), nameAt(kept)])
      const resumed = dial(first, session)
      assert.deepEqual([...names, await nameAt(resumed), resumed.isSessionReused()], ['a', 'b', 'a', true])
      change(root.list([first]))
      const after = await Promise.all([stolen, resumed, dial(first, session), dial(first), kept].map(nameAt))
      assert.deepEqual(after, ['closed', 'closed', 'closed', 'closed', 'b'])
      if (maxVersion === 'TLSv1.3') return
      kept.renegotiate({}, () => kept.destroy(new Error('has renegotiated')))
      assert.match(String(await once(kept, 'error')), /no renegotiation/)
    })

  it('apply to the brokers that this one connects to', async (t) => {
    const tlsClientTrustCertPath = join(new Setup(t).dir, 'ca.pem')
    writeFileSync(tlsClientTrustCertPath, root.cert)
    const { change, files } = open(t, root.list(), TRUSTED, { tlsEnable: 'true', tlsClientTrustCertPath })
    const { cert, key } = new TestCertificate('localhost', root)
    const peer = new TestCertificate('localhost', root)
    const serve = (certificate: string, privateKey: string) =>
      listening(t, {
        server: { mode: 'enforcing', clientAuth: 'none', credentials: { certificate, privateKey } },
      })
    const [good, bad] = [await serve(cert, key), await serve(peer.cert, peer.key)]
    const net = new RealNet(SILENT_LOG, files.security)
    const dial = ({ port }: Endpoint) => net.connect({ host: 'localhost', port }, 5000)
    const connection = await dial(bad)
    const closed = new Promise((resolve) => connection.start({ data() {}, drained() {}, closed: resolve }))
    change(root.list([peer]))
    assert.match(String(await closed), /is revoked/)
    await assert.rejects(dial(bad), /is revoked/)
    ;(await dial(good)).destroy()
  })
})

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
