import { X509Certificate } from 'node:crypto'
import { messageOf } from '../../errors.ts'
import type { ClientTls, ServerTls, TlsCredentials } from '../../host.ts'

/** The outcome of a handshake. */
export type Handshake =
  | { readonly refusal: string }
  | { readonly isClientVerified: boolean; readonly isServerVerified: boolean }

/**
 * Decides a TLS handshake in a `SimulatedNetwork`. Nothing is encrypted, as keys would make runs differ. A
 * certificate counts as verified if the first trusted one has signed it; names and dates are not checked.
 */
export function handshake(client: ClientTls, server: ServerTls | undefined): Handshake {
  if (!server) return { refusal: 'the server has no TLS' }
  try {
    const { clientAuth, credentials } = server
    const isServerVerified = isSigned(credentials, client.credentials)
    if (client.verifiesServer && !isServerVerified)
      return { refusal: 'the certificate of the server is not trusted' }
    const isAsked =
      clientAuth === 'require' || (clientAuth === 'optional' && !!client.credentials.certificate)
    if (isAsked && !isSigned(client.credentials, credentials))
      return { refusal: 'the client has no trusted certificate' }
    return { isClientVerified: isAsked, isServerVerified }
  } catch (error) {
    return { refusal: messageOf(error) }
  }
}

function isSigned({ certificate }: TlsCredentials, { trusted }: TlsCredentials): boolean {
  if (certificate === undefined || trusted === undefined) return false
  return new X509Certificate(certificate).verify(new X509Certificate(trusted).publicKey)
}
