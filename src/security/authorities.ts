import { X509Certificate } from 'node:crypto'
import { certificatesIn, dateProblemOf } from './certificate-dates.ts'

/** More are ignored, because each may cost a check of each other's signature. */
const SENT_MAX = 16

/** A certificate, and the id of an authority that has signed it. */
export type Link = Readonly<Record<'authority' | 'issuer' | 'serialNumber', string>>

export interface Chain {
  /** Begins with the peer's own certificate. */
  readonly links: readonly Link[]
  /** Whether it reaches a trusted authority. */
  readonly isWhole: boolean
}

/** The certificates of the trust file. */
export class Authorities {
  readonly ids: ReadonlyMap<X509Certificate, string>

  constructor(trusted: string) {
    const pems = certificatesIn(trusted).filter((pem) => !dateProblemOf([pem], 0)?.isDamaged)
    this.ids = new Map(pems.map((pem) => new X509Certificate(pem)).map((each) => [each, idOf(each)]))
  }

  /**
   * Node.js does not tell which chain it has verified, so this follows every signature. As in OpenSSL, trusted signers come first.
   * @param sent the other certificates of the peer, which may be forged
   */
  chainOf(own: X509Certificate, sent: readonly X509Certificate[] = []): Chain {
    const links: Link[] = []
    const reached = new Set([own])
    for (const certificate of reached) {
      const { issuer, serialNumber, subject } = certificate
      // a root may have the number of a certificate that it has revoked
      if (certificate !== own && issuer === subject && certificate.verify(certificate.publicKey)) continue
      const hasSigned = (each: X509Certificate): boolean =>
        (certificate.checkIssued(each) || certificate.raw.equals(each.raw)) &&
        certificate.verify(each.publicKey)
      const trusted = [...this.ids.keys()].filter(hasSigned)
      for (const each of trusted.length > 0 || sent.length > SENT_MAX ? trusted : sent.filter(hasSigned)) {
        links.push({ authority: this.ids.get(each) ?? idOf(each), issuer, serialNumber })
        reached.add(each)
      }
    }
    return { links, isWhole: links.some((each) => this.has(each)) }
  }

  /** Whether the signer is in the trust file. */
  has({ authority }: Link): boolean {
    return [...this.ids.values()].includes(authority)
  }
}

/** The successor of an authority often has the same name. */
function idOf({ publicKey, subject }: X509Certificate): string {
  return `${publicKey.export({ type: 'spki', format: 'der' }).toString('base64')} ${subject}`
}
