import { constants } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { MqError, messageOf } from '../../errors.ts'
import type { TlsCredentials } from '../../host.ts'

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

export function secureContextOptions(credentials: TlsCredentials): SecureContextOptions {
  const { certificate, privateKey, passphrase, revocations, trusted } = credentials
  return {
    minVersion: TLS_VERSION_MIN,
    // the certificate of a second handshake would not be checked
    ...(revocations && { secureOptions: constants.SSL_OP_NO_RENEGOTIATION }),
    ...(certificate !== undefined && { cert: certificate }),
    ...(privateKey !== undefined && { key: privateKey }),
    ...(passphrase !== undefined && { passphrase }),
    ...(trusted !== undefined && { ca: trusted }),
  }
}
