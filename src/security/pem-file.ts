import { errnoOf, MqError, messageOf } from '../base/errors.ts'
import type { KeyFiles } from '../base/key-files.ts'
import { writtenText } from '../base/written/text.ts'

/** First byte of DER, and so of PKCS #12 too. */
const SEQUENCE = 0x30
const JAVA_KEY_STORE = 'feedfeed'

/**
 * Reads certificates, a private key or revocation lists. Only the lists may be DER.
 * @param setting what names the file, for errors
 * @throws MqError badSetting if the file does not have that
 */
export function readPem(
  files: KeyFiles,
  setting: string,
  path: string,
  wanted: 'CERTIFICATE' | 'PRIVATE KEY' | 'X509 CRL',
): string {
  const refuse = (problem: string, cause?: unknown): MqError =>
    new MqError('badSetting', `${setting} ${path} ${problem}`, { cause })
  let content: Buffer
  try {
    content = files.read(path)
  } catch (error) {
    throw refuse(
      errnoOf(error) === 'ENOENT' ? 'does not exist' : `cannot be read: ${messageOf(error)}`,
      error,
    )
  }
  if (content.toString('hex', 0, 4) === JAVA_KEY_STORE)
    throw refuse(
      'is a key store of Java, not PEM. Convert it with keytool -importkeystore and openssl pkcs12',
    )
  if (content[0] === SEQUENCE && !content.includes('-----BEGIN')) {
    // authorities publish their lists in this form
    if (wanted === 'X509 CRL')
      return `-----BEGIN ${wanted}-----\n${content.toString('base64')}\n-----END ${wanted}-----`
    const command = wanted === 'CERTIFICATE' ? 'x509' : 'pkey'
    throw refuse(
      `is DER or PFX, not PEM. Convert it: openssl ${command} -inform der -in FILE, or openssl pkcs12 -nodes -in FILE`,
    )
  }
  // text that was copied from a page or a YAML file is indented
  const text = writtenText({ path, content, kind: 'badSetting' }).replace(/^[ \t]+|[ \t]+$/gm, '')
  if (text.includes(`${wanted}-----`)) return text
  if (text.trim() === '') throw refuse('is empty')
  const found = /^-----BEGIN ([A-Z\d ]{1,40})-----/m.exec(text)?.[1]
  const what = wanted === 'X509 CRL' ? 'revocation list' : wanted.toLowerCase()
  throw refuse(
    found
      ? `has no ${what}, but a block ${found}. Check whether two files are swapped`
      : `has no ${what} in PEM, which begins with a line -----BEGIN ${wanted}-----`,
  )
}
