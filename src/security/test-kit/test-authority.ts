import { createHash, generateKeyPairSync, type KeyObject, sign, X509Certificate } from 'node:crypto'
import { der, objectId, sequence, Tag, time } from '../der.ts'

const ALGORITHM = sequence(objectId('1.2.840.10045.4.3.2'))
const [FROM_MS, UNTIL_MS] = [Date.UTC(2024, 0, 1), Date.UTC(2124, 0, 1)]
const TRUE = der(0x01, Buffer.of(0xff))
const IS_AUTHORITY = sequence(objectId('2.5.29.19'), TRUE, der(Tag.OCTET_STRING, sequence(TRUE)))

/** A certificate with its key. Without an issuer, it is a root authority. */
export class TestCertificate {
  readonly cert: string
  readonly key: string
  readonly #name: Buffer
  readonly #serial: Buffer
  readonly #key: KeyObject
  /** OpenSSL tells authorities of one name apart by it. */
  readonly #keyId: Buffer
  #issuedCount = 0

  constructor(name: string, issuer?: TestCertificate, isAuthority = issuer === undefined) {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    this.#key = privateKey
    this.#name = sequence(
      der(Tag.SET, sequence(objectId('2.5.4.3'), der(Tag.UTF8_STRING, Buffer.from(name)))),
    )
    // the highest bit needs a leading zero. A root has the number of its first certificate, as in many tutorials
    this.#serial = der(Tag.INTEGER, Buffer.of(0, 0x80, issuer ? ++issuer.#issuedCount : 1))
    const signer = issuer ?? this
    const spki = publicKey.export({ type: 'spki', format: 'der' })
    this.#keyId = createHash('sha1').update(spki).digest()
    const keyIds = [
      sequence(objectId('2.5.29.14'), der(Tag.OCTET_STRING, der(Tag.OCTET_STRING, this.#keyId))),
      sequence(objectId('2.5.29.35'), der(Tag.OCTET_STRING, sequence(der(0x80, signer.#keyId)))),
    ]
    const signed = signer.#signed(
      der(0xa0, der(Tag.INTEGER, Buffer.of(2))),
      ...[this.#serial, ALGORITHM, signer.#name, sequence(time(FROM_MS), time(UNTIL_MS)), this.#name],
      spki,
      der(0xa3, sequence(...keyIds, ...(isAuthority ? [IS_AUTHORITY] : []))),
    )
    this.cert = new X509Certificate(signed).toString()
    this.key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  }

  /** A revocation list of this authority, as DER. */
  derList(revoked: readonly TestCertificate[] = [], untilMs = UNTIL_MS, criticalId?: string): Buffer {
    const extension = sequence(objectId(criticalId ?? '0.0'), TRUE, der(Tag.OCTET_STRING, sequence()))
    const entries = revoked.map((each) => sequence(each.#serial, time(FROM_MS)))
    return this.#signed(
      ...[der(Tag.INTEGER, Buffer.of(1)), ALGORITHM, this.#name, time(FROM_MS), time(untilMs)],
      ...(entries.length > 0 ? [sequence(...entries)] : []),
      ...(criticalId ? [der(0xa0, sequence(extension))] : []),
    )
  }

  /** The same as PEM. */
  list(revoked?: readonly TestCertificate[], untilMs?: number): string {
    const lines = this.derList(revoked, untilMs)
      .toString('base64')
      .replace(/.{1,64}/g, '$&\n')
    return `-----BEGIN X509 CRL-----\n${lines}-----END X509 CRL-----\n`
  }

  #signed(...fields: Buffer[]): Buffer {
    const content = sequence(...fields)
    return sequence(content, ALGORITHM, der(Tag.BIT_STRING, Buffer.of(0), sign('sha256', content, this.#key)))
  }
}
