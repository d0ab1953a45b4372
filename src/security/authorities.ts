import { X509Certificate } from 'node:crypto'
import { certificatesIn, dateProblemOf } from './certificate-dates.ts'

/** Further certificates from a peer are ignored, because each pair of them may cost a signature check. */
const PEER_CERTIFICATES_MAX = 16

/** One link of a certificate chain: a certificate, and the id of the certificate authority that signed it. */
export type ChainLink = Readonly<Record<'authority' | 'issuer' | 'serialNumber', string>>

export interface Chain {
  /** The links of the chain, beginning with the peer's own certificate. */
  readonly links: readonly ChainLink[]
  /** Whether the chain reaches a trusted certificate authority. */
  readonly isWhole: boolean
}

/** The trusted certificate authorities, read from the trust file. */
export class Authorities {
  readonly ids: ReadonlyMap<X509Certificate, string>

  constructor(trusted: string) {
    const pems = certificatesIn(trusted).filter((pem) => !dateProblemOf([pem], 0)?.isDamaged)
    this.ids = new Map(pems.map((pem) => new X509Certificate(pem)).map((each) => [each, idOf(each)]))
  }

  /**
   * Rebuilds a peer's chain by following every signature, as Node.js does not reveal the chain that it verified. As in
   * OpenSSL, trusted signers come first.
   * @param sent the peer's other certificates, which may be forged
   */
  chainOf(own: X509Certificate, sent: readonly X509Certificate[] = []): Chain {
    const links: ChainLink[] = []
    const reached = new Set([own])
    for (const certificate of reached) {
      const { issuer, serialNumber, subject } = certificate
      // Skip a self-signed root: it may have the same serial number as a certificate that it has revoked.
      if (certificate !== own && issuer === subject && certificate.verify(certificate.publicKey)) continue
      const hasSigned = (each: X509Certificate): boolean =>
        (certificate.checkIssued(each) || certificate.raw.equals(each.raw)) &&
        certificate.verify(each.publicKey)
      const trusted = [...this.ids.keys()].filter(hasSigned)
      for (const each of trusted.length > 0 || sent.length > PEER_CERTIFICATES_MAX
        ? trusted
        : sent.filter(hasSigned)) {
        links.push({ authority: this.ids.get(each) ?? idOf(each), issuer, serialNumber })
        reached.add(each)
      }
    }
    return { links, isWhole: links.some((each) => this.has(each)) }
  }

  /** Whether the link's signer is in the trust file. */
  has({ authority }: ChainLink): boolean {
    return [...this.ids.values()].includes(authority)
  }
}

/** Identifies a certificate authority by public key and subject, because its successor often has the same name. */
function idOf({ publicKey, subject }: X509Certificate): string {
  return `${publicKey.export({ type: 'spki', format: 'der' }).toString('base64')} ${subject}`
}
