import { generateKeyPairSync, type KeyObject, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { type JWTPayload, SignJWT } from 'jose'
import { testFolder } from './test-end.ts'

/** An identity provider on loopback, whose tokens and keys a test controls. */
export class TestIssuer {
  url = ''
  identityFile = ''
  isDown = false
  /** The published keys. The last one signs. */
  keys: { kid: string; publicKey: KeyObject; privateKey: KeyObject }[] = []

  /** @param more further keys of the issuer's entry in the identity file */
  static async start(t: TestContext, more: object = {}): Promise<TestIssuer> {
    const issuer = new TestIssuer()
    const server = createServer(({ url }, response) => {
      const keys = issuer.keys.map(({ kid, publicKey }) => ({ ...publicKey.export({ format: 'jwk' }), kid }))
      response.statusCode = issuer.isDown ? 503 : 200
      response.end(
        JSON.stringify(url === '/keys' ? { keys } : { issuer: issuer.url, jwks_uri: `${issuer.url}/keys` }),
      )
    }).listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    issuer.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    issuer.identityFile = join(testFolder(t), 'identity.yaml')
    issuer.addKey()
    const roles = { 'mq-app': 'app', 'mq-ops': 'admin' }
    writeFileSync(
      issuer.identityFile,
      JSON.stringify({ issuers: [{ url: issuer.url, audience: 'ternmq', roles, ...more }] }),
    )
    return issuer
  }

  addKey(): void {
    this.keys.push({ kid: randomUUID(), ...generateKeyPairSync('ec', { namedCurve: 'P-256' }) })
  }

  /** Returns a token of the user `ann` with the role `app`, for ten minutes. */
  token(claims: JWTPayload = {}, key = this.keys.at(-1)): Promise<string> {
    const exp = Math.floor(Date.now() / 1000) + 600
    return new SignJWT({
      iss: this.url,
      aud: 'ternmq',
      sub: 'ann',
      roles: ['mq-app'],
      exp,
      jti: randomUUID(),
      ...claims,
    })
      .setProtectedHeader({ alg: 'ES256', kid: key?.kid ?? '' })
      .sign(key?.privateKey as KeyObject)
  }
}
