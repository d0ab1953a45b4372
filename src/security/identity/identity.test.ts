import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { SignJWT } from 'jose'
import { identityOfLoginKey, loginKeyOf } from '../../auth/identity.ts'
import { Scopes } from '../../auth/scopes.ts'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { MqError } from '../../base/errors.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { readIdentityFile } from './identity-file.ts'
import { Issuers } from './issuers.ts'

const URL = 'https://login.example/realms/mq'
const FILE = `issuers:\n  - url: ${URL}\n    audience: ternmq\n    rolesClaim: realm_access.roles\n    roles: { mq-billing: [billing, viewer] }\n`
const SEEDED = { seed: 1, numRuns: 300 }

const newKey = (kid: string) => ({ kid, ...generateKeyPairSync('ed25519') })

function started(text = FILE) {
  const clock = new VirtualClock(0)
  const disk = new MemoryDisk({ clock })
  const write = (path: string, content: string | Buffer) => replaceFileSync(disk, path, Buffer.from(content))
  const provider = { keys: [newKey('one')], fetchCount: 0, isDown: false }
  const get = async ({ pathname }: { pathname: string }) => {
    const keys = provider.keys.map(({ kid, publicKey }) => ({ ...publicKey.export({ format: 'jwk' }), kid }))
    if (pathname === '/keys') provider.fetchCount++
    const body =
      pathname === '/keys'
        ? { keys: [null, { kty: 'oct', k: 'c2VjcmV0' }, ...keys] }
        : { issuer: URL, jwks_uri: 'https://login.example/keys' }
    return { status: provider.isDown ? 503 : 200, body: Buffer.from(JSON.stringify(body)) }
  }
  const open = () =>
    new Issuers({
      host: { clock, disk, log: SILENT_LOG },
      get,
      identityFile: '/id.yaml',
      keysFile: '/s/keys.json',
    })
  const sign = ({ kid, privateKey } = provider.keys[0] ?? assert.fail()) =>
    new SignJWT({
      iss: URL,
      aud: 'ternmq',
      sub: 'ann',
      exp: 3600,
      realm_access: { roles: ['mq-billing', 'admin'] },
    })
      .setProtectedHeader({ alg: 'EdDSA', kid })
      .sign(privateKey)
  const pass = async (ms: number) => {
    await clock.advance(ms)
    await new Promise(setImmediate)
  }
  write('/id.yaml', text)
  return { disk, open, pass, provider, sign, write }
}

describe('the keys of an issuer', () => {
  it('are fetched at most once in 10 s for unknown ids, and withdrawn within 5 minutes', async () => {
    const { open, pass, provider, sign } = started()
    const issuers = open()
    issuers.start()
    const { roles, signer } = await issuers.verify(await sign())
    assert.deepEqual(roles, ['billing', 'viewer'])
    const next = newKey('two')
    provider.keys.push(next)
    for (let count = 0; count < 5; count++)
      await assert.rejects(issuers.verify(await sign(next)), /no key with its key id/)
    await pass(10_000)
    await issuers.verify(await sign(next))
    assert.deepEqual([provider.fetchCount, signer.isWithdrawn], [2, false])
    provider.keys.shift()
    await pass(300_000)
    assert.equal(signer.isWithdrawn, true)
  })

  it('give a retriable error until they are known, and then outlast an outage and a restart', async () => {
    const { open, pass, provider, sign } = started()
    provider.isDown = true
    const issuers = open()
    await assert.rejects(issuers.verify(await sign()), { kind: 'busy' })
    assert.match(issuers.warning, /status 503/)
    provider.isDown = false
    await pass(10_000)
    assert.equal(issuers.warning, '')
    provider.isDown = true
    assert.equal((await open().verify(await sign())).name, 'ann')
  })

  it('can be in a PEM file, which never serves as a shared secret', async () => {
    const { open, provider, sign, write } = started(`${FILE}    keyFile: key.pem\n`)
    const pem = String(provider.keys[0]?.publicKey.export({ format: 'pem', type: 'spki' }))
    write('/key.pem', `\ufeff${pem.replaceAll('\n', '\r\n')}`)
    assert.equal((await open().verify(await sign())).name, 'ann')
    const forged = new SignJWT({ iss: URL, aud: 'ternmq', sub: 'ann', exp: 3600 }).setProtectedHeader({
      alg: 'HS256',
    })
    await assert.rejects(open().verify(await forged.sign(Buffer.from(pem))), /public key algorithm/)
    assert.equal(provider.fetchCount, 0)
  })
})

describe('the identity file', () => {
  for (const [text, error] of [
    [`${FILE}    audiences: x\n`, /id.yaml:6.*Did you mean audience/],
    [`issuers:\n  - url: ${URL}\n`, /audience is missing/],
    [FILE.replace('https', 'http'), /id.yaml:2.*https/],
    [`${FILE}  - { url: 'https://other.example', audience: a }\n`, /userPrefix/],
    [`${FILE}    dashboard: { clientId: a, secretFile: none }\n`, /none does not exist/],
    ['', /at least one/],
  ] as const)
    it(`is refused with ${error}`, () => assert.throws(started(text).open, error))

  it('stays in force if an edit is invalid', async () => {
    const { open, sign, write } = started()
    const issuers = open()
    write('/id.yaml', 'issuers: [')
    issuers.reload()
    assert.match(issuers.warning, /keeps its earlier issuers/)
    assert.equal((await issuers.verify(await sign())).name, 'ann')
  })

  it('is read or refused with a cause after any edit, and in any encoding', () => {
    const { disk, write } = started()
    const clean = readIdentityFile(disk, '/id.yaml')
    write('/id.yaml', Buffer.from(`\ufeff${FILE.replaceAll('\n', '\r\n')}`, 'utf16le'))
    assert.deepEqual(readIdentityFile(disk, '/id.yaml'), clean)
    fc.assert(
      fc.property(fc.nat(FILE.length), fc.nat(5), fc.string(), (at, cut, added) => {
        write('/id.yaml', FILE.slice(0, at) + added + FILE.slice(at + cut))
        try {
          assert.ok(readIdentityFile(disk, '/id.yaml').issuers.length > 0)
        } catch (error) {
          assert.ok(error instanceof MqError && error.message.includes('id.yaml'), String(error))
        }
      }),
      SEEDED,
    )
  })
})

it('no edit of a token is accepted', async () => {
  const { open, sign } = started()
  const [issuers, token] = [open(), await sign()]
  // the last character of Base64 has unused bits
  const edit = fc.asyncProperty(fc.nat(token.length - 2), fc.string(), async (at, added) => {
    const edited = token.slice(0, at) + added + token.slice(at + 1)
    fc.pre(edited !== token)
    await assert.rejects(issuers.verify(edited), /the token is refused/)
  })
  await fc.assert(edit, SEEDED)
})

it('the key of a login keeps its identity', () => {
  const texts = fc.array(fc.string())
  const identities = fc.record({ name: fc.string(), roles: texts, scopes: texts }, { noNullPrototype: true })
  fc.assert(
    fc.property(identities, (each) => assert.deepEqual(identityOfLoginKey(loginKeyOf(each)), each)),
    SEEDED,
  )
})

it('a scope matches the names that a regular expression for it matches', () => {
  const word = (...letters: string[]) => fc.string({ unit: fc.constantFrom(...letters), maxLength: 6 })
  const agrees = fc.property(word('a', 'b', '*'), word('a', 'b'), (pattern, name) => {
    const isMatch = new RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(name)
    assert.equal(new Scopes([`read:%2F/${pattern}`]).allows('read', '/', name), isMatch)
  })
  fc.assert(agrees, { ...SEEDED, numRuns: 3000 })
})
