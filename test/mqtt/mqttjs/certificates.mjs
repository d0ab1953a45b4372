// Both brokers require client certificates, and read the same revocation lists.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { TestCertificate } from '#ternmq/security/test-kit/test-authority.ts'

const [root, unlisted, lapsed, bare] = ['root', 'unlisted', 'lapsed', 'bare'].map(
  (name) => new TestCertificate(name),
)
/** Its root has no list. */
const factory = new TestCertificate('factory', bare, true)
/** The root has revoked the first, and given its name to the second. */
const [leaked, successor] = [1, 2].map(() => new TestCertificate('issuing', root, true))
const meter = (authority) => new TestCertificate('meter', authority)
const [old, renewed, stolen, made, faulty] = [root, root, root, factory, factory].map(meter)

const listsOf = (revoked) =>
  root.list([...revoked, leaked]) +
  successor.list() +
  factory.list([faulty]) +
  lapsed.list([], Date.UTC(2025, 0, 1))

/** Writes the files, and returns the settings of both brokers. */
export async function certificateFiles(dir) {
  const [trusted, lists] = [join(dir, 'trusted.pem'), join(dir, 'lists.pem')]
  await writeFile(
    trusted,
    [root, unlisted, lapsed, bare, factory, leaked, successor].map(({ cert }) => cert).join(''),
  )
  await writeFile(lists, listsOf([old]))
  return {
    ternmq: {
      tlsServerNeedClientAuth: 'require',
      tlsServerTrustCertPath: trusted,
      tlsServerCrlPath: lists,
      mqttCertificateUser: 'CN',
    },
    mosquitto: {
      tlsLines: [
        `cafile ${trusted}`,
        `crlfile ${lists}`,
        'require_certificate true',
        'use_identity_as_username true',
      ],
    },
  }
}

function withCertificate({ broker }, { cert, key }) {
  return {
    protocol: 'mqtts',
    host: 'localhost',
    port: broker.tlsPort,
    ca: readFileSync(broker.ca),
    cert,
    key,
  }
}

async function accepts(s, certificate) {
  await (await s.connect(withCertificate(s, certificate))).end()
}

const refuses = (s, certificate) => assert.rejects(s.connect(withCertificate(s, certificate)))

export const certificateChecks = {
  /** One check, because a reload of Mosquitto ends the handshakes of other checks. */
  async revocation(s) {
    for (const each of [renewed, made, meter(successor)]) await accepts(s, each)
    for (const each of [old, faulty, meter(leaked), meter(unlisted), meter(lapsed)]) await refuses(s, each)

    const [thief, owner] = [
      await s.subscriber('news', withCertificate(s, stolen)),
      await s.subscriber('news', withCertificate(s, renewed)),
    ]
    await writeFile(join(s.broker.dir, 'lists.pem'), listsOf([old, stolen]))
    await s.broker.hangUp('revocation lists read again')
    await refuses(s, stolen)
    await accepts(s, renewed)
    await owner.publish('news', 'after')
    await owner.gets(['after'])
    await (s.traits.revocationCloses ? thief.closed : thief.gets(['after']))
  },
}
