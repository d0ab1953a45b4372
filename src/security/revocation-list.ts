// RFC 5280, 5.1. All are DER values.
//
//     list     signed  algorithm  signature
//     signed   [version]  algorithm  issuer  thisUpdate  [nextUpdate]  [entries]  [extensions]
//     entry    serial  time  [extensions]
import { constants, type KeyObject, verify } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { Authorities } from './authorities.ts'
import { type DerValue, epochMsOf, objectId, Tag, valuesIn } from './der.ts'

/** What the lists of one authority state. */
export interface RevocationList {
  readonly name: string
  /** See `serialOf`. */
  readonly serials: Set<string>
  fromMs: number
  /** Infinite if it names no next update, and 0 without a complete list. */
  untilMs: number
  /** Whether the files no longer have it. */
  isLost?: boolean
}

const BEGIN = '-----BEGIN X509 CRL-----'
const LISTS = /-----BEGIN X509 CRL-----([^-]*)(-----END X509 CRL-----)?/g
const EXTENSIONS_TAG = 0xa0
/** Marks a list that has only the changes since a complete one. */
const DELTA = objectId('2.5.29.27')
/** The issuing distribution point, and the identifier of the authority's key. */
const HARMLESS = ['2.5.29.28', '2.5.29.35'].map(objectId)
const HASHES = ['sha256', 'sha384', 'sha512', 'sha1', 'sha224']

/** A serial number in hexadecimal digits, as lists have it. */
export function serialOf(digits: string): string {
  return digits.replace(/^0+/, '').toUpperCase()
}

/**
 * Reads the lists in PEM texts, and checks their signatures.
 * @param texts by the setting and the path of their files
 * @returns them by the id of their authority
 * @throws MqError badSetting
 */
export function readLists(
  texts: ReadonlyMap<string, string>,
  { ids }: Authorities,
): Map<string, RevocationList> {
  const lists = new Map<string, RevocationList>()
  const found = [...texts].flatMap(([file, text]) => valuesOfLists(file, text))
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

function valuesOfLists(file: string, text: string) {
  try {
    const lastLine =
      text
        .trimEnd()
        .split(/[\r\n]/)
        .at(-1) ?? ''
    if (BEGIN.startsWith(lastLine) || /-BEGIN X(?!509 CERT)|-END X509 CRL/.test(text.replace(LISTS, '')))
      throw new RangeError('a marker is cut off')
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
  const extensions = [rest.find(({ tag }) => tag === EXTENSIONS_TAG), ...entries].flatMap((each) =>
    valuesIn(valuesIn(each?.content).find(({ tag }) => tag === Tag.SEQUENCE)?.content),
  )
  // the first byte of a bit string counts its unused bits
  return {
    signed: signed.whole,
    signature: signature.content.subarray(1),
    issuer: issuer.whole,
    fromMs,
    untilMs,
    serials,
    isComplete: !extensions.some(limitsList),
  }
}

/** RFC 5280, 5.2 and 5.3: a list with an unknown critical extension does not prove that a certificate is valid. */
function limitsList({ content }: DerValue): boolean {
  const [id, flag] = valuesIn(content)
  const isCritical = flag?.tag === Tag.BOOLEAN && flag.content[0] !== 0
  return id?.whole.equals(DELTA) || (isCritical && !HARMLESS.some((each) => id?.whole.equals(each)))
}

/** Tries the few algorithms of a key, which saves a table of their identifiers. */
function hasSigned(key: KeyObject, signed: Buffer, signature: Buffer): boolean {
  const type = key.asymmetricKeyType ?? ''
  if (!/^(rsa|ec|dsa)/.test(type)) return verify(null, signed, key, signature)
  const keys = type === 'rsa' ? [key, { key, padding: constants.RSA_PKCS1_PSS_PADDING }] : [key]
  const only = key.asymmetricKeyDetails?.hashAlgorithm
  return keys.some((each) => (only ? [only] : HASHES).some((hash) => verify(hash, signed, each, signature)))
}
