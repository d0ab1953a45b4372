import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { describe, it } from 'node:test'
import { readFile, replaceFileSync } from '../base/atomic-file.ts'
import { errnoError } from '../base/host/errno-error.ts'
import { MemoryDisk } from '../base/host/simulated/memory-disk.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { OwnCertificate } from './own-certificate.ts'

const DAY_MS = 86_400_000
const PATH = '/store/tls/self-signed.pem'

/** A store for which brokers are started one after the other. */
function store(startMs = Date.UTC(2030, 0, 1)) {
  const clock = new VirtualClock(startMs)
  const disk = new MemoryDisk({ clock })
  const warnings: string[] = []
  const warn = (_: object, text: string): number => warnings.push(text)
  const host = { clock, disk, random: new SeededRandom(1), log: { debug() {}, info() {}, warn, error: warn } }
  const start = (advertised = '127.0.0.1'): OwnCertificate => new OwnCertificate(host, '/store', advertised)
  const used = async (own: OwnCertificate): Promise<X509Certificate> => {
    const { certificate = '' } = own.credentials
    await clock.advance(1000)
    await own.saved
    return new X509Certificate(certificate)
  }
  return { clock, disk, warnings, start, used }
}

describe('OwnCertificate', () => {
  it('is created when it is needed, for this machine and the advertised host', async () => {
    const { disk, start, used } = store()
    const own = start('mq.example.org')
    assert.equal(readFile(disk, PATH), undefined)
    const certificate = await used(own)
    assert.equal(
      certificate.subjectAltName,
      'DNS:localhost, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1, DNS:mq.example.org',
    )
    assert.deepEqual([certificate.verify(certificate.publicKey), certificate.ca], [true, false])
    assert.deepEqual(
      [certificate.validFrom, certificate.validTo],
      ['Dec 31 00:00:00 2029 GMT', 'Jan  1 00:00:00 2032 GMT'],
    )
  })

  it('has right dates after 2049', async () => {
    const { start, used } = store(Date.UTC(2049, 0, 2))
    const { validFrom, validTo } = await used(start())
    assert.deepEqual([validFrom, validTo], ['Jan  1 00:00:00 2049 GMT', 'Jan  2 00:00:00 2051 GMT'])
  })

  it('stays the same after a restart, and warns once per start', async () => {
    const { start, used, warnings } = store()
    const first = start()
    const { fingerprint256 } = await used(first)
    assert.equal(first.credentials, first.credentials)
    assert.equal((await used(start())).fingerprint256, fingerprint256)
    assert.deepEqual(
      warnings.map((text) => text.includes('clients cannot verify')),
      [true, true],
    )
  })

  it('is replaced for another advertised host', async () => {
    const { start, used } = store()
    await used(start())
    assert.ok((await used(start('fd00::7'))).checkIP('fd00::7'))
  })

  it('is renewed before it expires, also while the broker runs', async () => {
    const { clock, start, used } = store()
    const own = start()
    const old = await used(own)
    await clock.advance(699 * DAY_MS)
    assert.equal((await used(own)).fingerprint256, old.fingerprint256)
    await clock.advance(2 * DAY_MS)
    const renewed = await used(own)
    assert.ok(Date.parse(renewed.validTo) > Date.parse(old.validTo))
    assert.equal((await used(start())).fingerprint256, renewed.fingerprint256)
  })

  it('replaces a file that is empty, cut, or has the key of another one', async () => {
    const other = store().start().credentials.privateKey ?? ''
    const keyAt = (pem: string): number => pem.indexOf('-----BEGIN PRIVATE')
    const damages = [
      () => '',
      (pem: string) => pem.slice(0, -60),
      (pem: string) => pem.slice(0, keyAt(pem)) + other.slice(keyAt(other)),
    ]
    for (const damaged of damages) {
      const { disk, start, used, warnings } = store()
      const old = await used(start())
      replaceFileSync(disk, PATH, Buffer.from(damaged(String(readFile(disk, PATH)))))
      const { fingerprint256 } = await used(start())
      assert.notEqual(fingerprint256, old.fingerprint256)
      assert.match(warnings.join(), /cannot be read, and is replaced/)
      assert.equal((await used(start())).fingerprint256, fingerprint256)
    }
  })

  it('works if the disk can neither read nor write', async (t) => {
    const { disk, start, used, warnings } = store()
    t.mock.method(disk, 'openSync', (path: string, mode: string) => {
      throw errnoError(mode === 'read' ? 'EIO' : 'ENOSPC', 'open', path)
    })
    assert.ok((await used(start())).checkHost('localhost'))
    assert.match(warnings.join(), /cannot be read.*could not save/)
  })
})
