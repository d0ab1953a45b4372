import { constants, X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { MqError, messageOf } from '../../errors.ts'
import type { TlsCredentials } from '../../host.ts'

interface Linked {
  readonly raw: Buffer
  readonly issuerCertificate?: Linked | undefined
}

/** Older versions of TLS are refused, independent of the Node.js settings. */
export const TLS_VERSION_MIN = 'TLSv1.2'

/**
 * Converts credentials for Node.js.
 * @throws MqError badSetting if they are not valid PEM, the key cannot be decrypted, or key and
 *   certificate do not match
 */
export function secureContextOf(credentials: TlsCredentials): SecureContext {
  try {
    return createSecureContext(secureContextOptions(credentials))
  } catch (error) {
    throw new MqError('badSetting', `invalid certificate or key: ${messageOf(error)}`, {
      cause: error,
    })
  }
}

/** The certificate of a peer, and those that Node.js has linked to it. A root may be linked to itself. */
export function certificatesOf(own: Linked): [X509Certificate, ...X509Certificate[]] {
  const all = new Set([own])
  for (const { issuerCertificate } of all) if (issuerCertificate) all.add(issuerCertificate)
  const parsed = (each: Linked) => (each instanceof X509Certificate ? each : new X509Certificate(each.raw))
  return [parsed(own), ...[...all].slice(1).map(parsed)]
}

export function secureContextOptions(credentials: TlsCredentials): SecureContextOptions {
  const { certificate, privateKey, passphrase, revocations, trusted } = credentials
  return {
    minVersion: TLS_VERSION_MIN,
    // Refuse TLS renegotiation, because the certificate of a second handshake would not be checked.
    ...(revocations && {
      secureOptions:
        constants.SSL_OP_NO_RENEGOTIATION | (revocations.needsSentChain ? constants.SSL_OP_NO_TICKET : 0),
    }),
    ...(certificate !== undefined && { cert: certificate }),
    ...(privateKey !== undefined && { key: privateKey }),
    ...(passphrase !== undefined && { passphrase }),
    ...(trusted !== undefined && { ca: trusted }),
  }
}
