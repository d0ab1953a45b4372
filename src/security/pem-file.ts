import { errnoOf, MqError, messageOf } from '../base/errors.ts'
import type { KeyFiles } from '../base/key-files.ts'
import { decodeUserText } from '../base/written/text.ts'

/** The first byte of a DER file, and so also of a PKCS #12 file. */
const SEQUENCE = 0x30
const JAVA_KEY_STORE_MAGIC = 'feedfeed'

/**
 * Reads certificates, a private key or revocation lists as PEM text. Only revocation lists may be DER files.
 * @param setting the setting that names the file, for errors
 * @throws MqError badSetting if the file lacks the wanted content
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
  if (content.toString('hex', 0, 4) === JAVA_KEY_STORE_MAGIC)
    throw refuse(
      'is a key store of Java, not PEM. Convert it with keytool -importkeystore and openssl pkcs12',
    )
  if (content[0] === SEQUENCE && !content.includes('-----BEGIN')) {
    // Accept DER for revocation lists, because certificate authorities publish them in that form.
    if (wanted === 'X509 CRL')
      return `-----BEGIN ${wanted}-----\n${content.toString('base64')}\n-----END ${wanted}-----`
    const command = wanted === 'CERTIFICATE' ? 'x509' : 'pkey'
    throw refuse(
      `is DER or PFX, not PEM. Convert it: openssl ${command} -inform der -in FILE, or openssl pkcs12 -nodes -in FILE`,
    )
  }
  // Strip the indentation that text copied from a web page or a YAML file has.
  const text = decodeUserText({ path, content, kind: 'badSetting' }).replace(/^[ \t]+|[ \t]+$/gm, '')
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
