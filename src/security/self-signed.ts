import { generateKeyPairSync, sign, X509Certificate } from 'node:crypto'
import { isIP } from '../base/host/ip-version.ts'
import { ipBytesOf } from '../protocol/bytes/host-address.ts'
import { der, objectId, sequence, Tag, time } from './der.ts'

const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2'
const COMMON_NAME = '2.5.4.3'
const SUBJECT_ALT_NAME = '2.5.29.17'
const EXTENDED_KEY_USAGE = '2.5.29.37'
const SERVER_AUTHENTICATION = '1.3.6.1.5.5.7.3.1'

/** The context-specific DER tags of an X.509 certificate. */
const [VERSION, EXTENSIONS, DNS_NAME, IP_ADDRESS] = [0xa0, 0xa3, 0x82, 0x87]

/** The names under which a machine reaches itself. */
export const LOOPBACK_NAMES = ['localhost', '127.0.0.1', '::1']

/** The contents of a certificate that is to be created. */
export interface CertificateFacts {
  /** Host names and IP addresses. */
  readonly names: readonly string[]
  readonly fromMs: number
  readonly untilMs: number
  /** The serial number: at most 19 random bytes. */
  readonly serial: Buffer
}

/**
 * Creates a key, and a certificate for a server that is signed with it (RFC 5280). The curve is P-256: all
 * clients have it, and an RSA key would block the event loop for a hundred times as long.
 *
 * Clients can be told to trust the certificate. For that, rustls requires that it is not an authority, and
 * BoringSSL that it has no key usage which forbids signing certificates. So it has neither extension.
 * @returns the certificate and then the key, as PEM text
 */
export function selfSigned({ fromMs, names, serial, untilMs }: CertificateFacts): string {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const algorithm = sequence(objectId(ECDSA_WITH_SHA256))
  // Make the name unique per broker, because clients look a trusted certificate up by its name.
  const commonName = der(Tag.UTF8_STRING, Buffer.from(`TernMQ ${serial.toString('hex', 0, 4)}`))
  const name = sequence(der(Tag.SET, sequence(objectId(COMMON_NAME), commonName)))
  const extensions = sequence(
    extension(SUBJECT_ALT_NAME, sequence(...names.map(generalName))),
    extension(EXTENDED_KEY_USAGE, sequence(objectId(SERVER_AUTHENTICATION))),
  )
  const signed = sequence(
    der(VERSION, der(Tag.INTEGER, Buffer.of(2))),
    // The leading byte keeps the serial number positive.
    der(Tag.INTEGER, Buffer.of(1), serial),
    algorithm,
    name,
    sequence(time(fromMs), time(untilMs)),
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
    der(EXTENSIONS, extensions),
  )
  const signature = der(Tag.BIT_STRING, Buffer.of(0), sign('sha256', signed, privateKey))
  const certificate = new X509Certificate(sequence(signed, algorithm, signature))
  return `${certificate.toString()}${privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()}`
}

function extension(id: string, value: Buffer): Buffer {
  return sequence(objectId(id), der(Tag.OCTET_STRING, value))
}

function generalName(name: string): Buffer {
  return isIP(name) > 0 ? der(IP_ADDRESS, ipBytesOf(name)) : der(DNS_NAME, Buffer.from(name))
}
