// RFC 5280, 5.1. All are DER values.
//
//     list     signed  algorithm  signature
//     signed   [version]  algorithm  issuer  thisUpdate  [nextUpdate]  [entries]  [extensions]
//     entry    serial  time  [extensions]
import { constants, type KeyObject, verify, X509Certificate } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import { certificatesIn } from './certificate-dates.ts'
import { type DerValue, epochMsOf, objectId, Tag, valuesIn } from './der.ts'

/** What the lists of one authority state. */
export interface RevocationList {
  /** See `serialOf`. */
  readonly serials: Set<string>
  fromMs: number
  /** Infinite if it names no next update. */
  untilMs: number
  /** Whether the authority itself is revoked, or one above it. */
  isRevoked: boolean
}

const LISTS = /-----BEGIN X509 CRL-----([^-]*)(-----END X509 CRL-----)?/g
const EXTENSIONS_TAG = 0xa0
/** Marks a list that has only the changes since a complete one. */
const DELTA = objectId('2.5.29.27')
const HASHES = ['sha256', 'sha384', 'sha512', 'sha1', 'sha224']

/** A serial number in hexadecimal digits, as lists have it. */
export function serialOf(digits: string): string {
  return digits.replace(/^0+/, '').toUpperCase()
}

/**
 * Reads the lists in PEM texts, and checks their signatures.
 * @param texts by the setting and the path of their files
 * @returns them by the subject of their authority
 * @throws MqError badSetting
 */
export function readLists(texts: ReadonlyMap<string, string>, trusted: string): Map<string, RevocationList> {
  const lists = new Map<string, RevocationList>()
  const listOf = (name: string): RevocationList => {
    const list = lists.get(name) ?? { serials: new Set(), fromMs: 0, untilMs: 0, isRevoked: false }
    lists.set(name, list)
    return list
  }
  const found = [...texts].flatMap(([file, text]) => valuesOfLists(file, text))
  const authorities = found.length === 0 ? [] : certificatesIn(trusted).map((pem) => new X509Certificate(pem))
  for (const { file, fromMs, isDelta, issuer, serials, signature, signed, untilMs } of found) {
    const authority = authorities.find(
      (each) => each.raw.includes(issuer) && hasSigned(each.publicKey, signed, signature),
    )
    if (!authority)
      throw new MqError(
        'badSetting',
        `${file} has a revocation list that no authority in tlsServerTrustCertPath has signed. Add its authority there, also an intermediate one, or replace the list`,
      )
    const list = listOf(authority.subject)
    for (const serial of serials) list.serials.add(serial)
    if (!isDelta && untilMs > list.untilMs) Object.assign(list, { fromMs, untilMs })
  }
  // each round reaches one more level of intermediate authorities
  const intermediates = authorities.filter(({ issuer, subject }) => issuer !== subject)
  for (const _ of intermediates)
    for (const each of intermediates) if (isRevoked(lists, each)) listOf(each.subject).isRevoked = true
  return lists
}

/** Whether the lists have a certificate, or one of its authorities. */
export function isRevoked(
  lists: ReadonlyMap<string, RevocationList>,
  { issuer, serialNumber }: Pick<X509Certificate, 'issuer' | 'serialNumber'>,
): boolean {
  const list = lists.get(issuer)
  return list !== undefined && (list.isRevoked || list.serials.has(serialOf(serialNumber)))
}

function valuesOfLists(file: string, text: string) {
  try {
    return [...text.matchAll(LISTS)].flatMap(([, base64 = '', end]) => {
      if (end === undefined) throw new RangeError('a list has no end')
      return valuesIn(Buffer.from(base64, 'base64')).map((list) => ({ file, ...fieldsOf(list) }))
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

function fieldsOf(list: DerValue) {
  const [signed, , signature] = valuesIn(list.content)
  const [, issuer, ...rest] = valuesIn(signed?.content).filter(({ tag }) => tag !== Tag.INTEGER)
  const [fromMs, untilMs = Number.POSITIVE_INFINITY] = rest.map(epochMsOf)
  if (!signed || !signature || !issuer || !fromMs) throw new RangeError('a field is missing')
  const entries = valuesIn(rest.find(({ tag }) => tag === Tag.SEQUENCE)?.content)
  const serials = entries.map(({ content }) => serialOf(valuesIn(content)[0]?.content.toString('hex') ?? ''))
  // the first byte of a bit string counts its unused bits
  return {
    signed: signed.whole,
    signature: signature.content.subarray(1),
    issuer: issuer.whole,
    fromMs,
    untilMs,
    serials,
    isDelta: rest.some(({ content, tag }) => tag === EXTENSIONS_TAG && content.includes(DELTA)),
  }
}

/** Tries the few algorithms of a key, which saves a table of their identifiers. */
function hasSigned(key: KeyObject, signed: Buffer, signature: Buffer): boolean {
  const type = key.asymmetricKeyType ?? ''
  if (!/^(rsa|ec|dsa)/.test(type)) return verify(null, signed, key, signature)
  const keys = type === 'rsa' ? [key, { key, padding: constants.RSA_PKCS1_PSS_PADDING }] : [key]
  const only = key.asymmetricKeyDetails?.hashAlgorithm
  return keys.some((each) => (only ? [only] : HASHES).some((hash) => verify(hash, signed, each, signature)))
}
