// RFC 5280, 5.1. All are DER values.
//
//     list     signed  algorithm  signature
//     signed   [version]  algorithm  issuer  thisUpdate  [nextUpdate]  [entries]  [extensions]
//     entry    serial  time  [extensions]
import { constants, type KeyObject, verify } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { Authorities } from './authorities.ts'
import { type DerValue, decodeDerValues, epochMsOf, objectId, Tag } from './der.ts'

/** The merged certificate revocation lists of one certificate authority. */
export interface RevocationList {
  readonly name: string
  /** The serial numbers of the revoked certificates, normalized by `serialOf`. */
  readonly serials: Set<string>
  fromMs: number
  /** When the list expires. Infinite if it names no next update, and 0 if there is no complete list. */
  untilMs: number
  /** Whether the list has vanished from the files, and is kept from an earlier read. */
  isLost?: boolean
}

const CRL_BEGIN_LINE = '-----BEGIN X509 CRL-----'
const CRL_PEM_PATTERN = /-----BEGIN X509 CRL-----([^-]*)(-----END X509 CRL-----)?/g
const EXTENSIONS_TAG = 0xa0
/** The extension that marks a delta list, which has only the changes since a complete list. */
const DELTA_CRL_OID = objectId('2.5.29.27')
/** The extensions that may be critical without harm: issuing distribution point and authority key identifier. */
const HARMLESS_EXTENSION_OIDS = ['2.5.29.28', '2.5.29.35'].map(objectId)
const SIGNATURE_HASHES = ['sha256', 'sha384', 'sha512', 'sha1', 'sha224']

/** Normalizes a hexadecimal serial number: uppercase, without leading zeros. */
export function serialOf(digits: string): string {
  return digits.replace(/^0+/, '').toUpperCase()
}

/**
 * Parses the revocation lists in PEM texts, and checks their signatures.
 * @param texts keyed by the setting and path of their files
 * @returns the lists by the id of their certificate authority
 * @throws MqError badSetting
 */
export function readRevocationLists(
  texts: ReadonlyMap<string, string>,
  { ids }: Authorities,
): Map<string, RevocationList> {
  const lists = new Map<string, RevocationList>()
  const found = [...texts].flatMap(([file, text]) => parseCrlsInPem(file, text))
  for (const { file, fromMs, isComplete, issuer, serials, signature, signed, untilMs } of found) {
    const signers = [...ids].filter(
      ([each]) => each.raw.includes(issuer) && hasSigned(each.publicKey, signed, signature),
    )
    if (signers.length === 0)
      throw new MqError(
        'badSetting',
        `${file} has a revocation list that no authority in tlsServerTrustCertPath has signed. Add its authority there, also an intermediate one, or replace the list`,
      )
    for (const [{ subject }, id] of signers) {
      const list = lists.get(id) ?? { name: subject, serials: new Set(), fromMs: 0, untilMs: 0 }
      lists.set(id, list)
      for (const serial of serials) list.serials.add(serial)
      if (isComplete && untilMs > list.untilMs) Object.assign(list, { fromMs, untilMs })
    }
  }
  return lists
}

function parseCrlsInPem(file: string, text: string) {
  try {
    const lastLine =
      text
        .trimEnd()
        .split(/[\r\n]/)
        .at(-1) ?? ''
    if (
      CRL_BEGIN_LINE.startsWith(lastLine) ||
      /-BEGIN X(?!509 CERT)|-END X509 CRL/.test(text.replace(CRL_PEM_PATTERN, ''))
    )
      throw new RangeError('a marker is cut off')
    return [...text.matchAll(CRL_PEM_PATTERN)].flatMap(([, base64 = '', end]) => {
      if (end === undefined) throw new RangeError('a list has no end')
      return decodeDerValues(Buffer.from(base64, 'base64')).map((list) => ({ file, ...crlFieldsOf(list) }))
    })
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause
    throw new MqError(
      'badSetting',
      `${file} has a revocation list that is damaged, cut off or another kind of file`,
      { cause },
    )
  }
}

function crlFieldsOf(list: DerValue) {
  const [signed, , signature] = decodeDerValues(list.content)
  const [, issuer, ...rest] = decodeDerValues(signed?.content).filter(({ tag }) => tag !== Tag.INTEGER)
  const [fromMs, untilMs = Number.POSITIVE_INFINITY] = rest.map(epochMsOf)
  if (!signed || !signature || !issuer || !fromMs) throw new RangeError('a field is missing')
  const entries = decodeDerValues(rest.find(({ tag }) => tag === Tag.SEQUENCE)?.content)
  const serials = entries.map(({ content }) =>
    serialOf(decodeDerValues(content)[0]?.content.toString('hex') ?? ''),
  )
  const extensions = [rest.find(({ tag }) => tag === EXTENSIONS_TAG), ...entries].flatMap((each) =>
    decodeDerValues(decodeDerValues(each?.content).find(({ tag }) => tag === Tag.SEQUENCE)?.content),
  )
  // Skip the signature's first byte, which in a DER bit string counts the unused bits.
  return {
    signed: signed.whole,
    signature: signature.content.subarray(1),
    issuer: issuer.whole,
    fromMs,
    untilMs,
    serials,
    isComplete: !extensions.some(makesListIncomplete),
  }
}

/**
 * Whether a CRL extension marks a delta list, or is critical and unknown. Such a list cannot prove a certificate valid
 * (RFC 5280, 5.2 and 5.3).
 */
function makesListIncomplete({ content }: DerValue): boolean {
  const [id, flag] = decodeDerValues(content)
  const isCritical = flag?.tag === Tag.BOOLEAN && flag.content[0] !== 0
  return (
    id?.whole.equals(DELTA_CRL_OID) ||
    (isCritical && !HARMLESS_EXTENSION_OIDS.some((each) => id?.whole.equals(each)))
  )
}

/** Verifies a signature by trying each algorithm that fits the key, which avoids a table of algorithm identifiers. */
function hasSigned(key: KeyObject, signed: Buffer, signature: Buffer): boolean {
  const type = key.asymmetricKeyType ?? ''
  if (!/^(rsa|ec|dsa)/.test(type)) return verify(null, signed, key, signature)
  const keys = type === 'rsa' ? [key, { key, padding: constants.RSA_PKCS1_PSS_PADDING }] : [key]
  const only = key.asymmetricKeyDetails?.hashAlgorithm
  return keys.some((each) =>
    (only ? [only] : SIGNATURE_HASHES).some((hash) => verify(hash, signed, each, signature)),
  )
}
