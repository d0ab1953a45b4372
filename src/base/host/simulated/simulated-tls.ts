import { X509Certificate } from 'node:crypto'
import { messageOf } from '../../errors.ts'
import type { ClientTls, NetSecurity, ServerTls, TlsCredentials } from '../../host.ts'

/** The outcome of a simulated TLS handshake. A refused connection is opened and then closed. */
export type Handshake =
  | { readonly refusal: string }
  | { readonly isServed: boolean; readonly isClientVerified: boolean; readonly isServerVerified: boolean }

/**
 * Decides a TLS handshake in a `SimulatedNetwork`. Nothing is encrypted, because random keys would make runs differ. A
 * certificate counts as verified if the first trusted one has signed it; names and dates are not checked.
 */
export function handshake(connecting: NetSecurity, listening: NetSecurity): Handshake {
  if (connecting.client) return secured(connecting.client, listening.server)
  const isServed = listening.server?.mode !== 'enforcing' || connecting === listening
  return { isServed, isClientVerified: false, isServerVerified: false }
}

function secured(client: ClientTls, server: ServerTls | undefined): Handshake {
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
    return { isServed: true, isClientVerified: isAsked, isServerVerified }
  } catch (error) {
    return { refusal: messageOf(error) }
  }
}

function isSigned({ certificate }: TlsCredentials, { trusted }: TlsCredentials): boolean {
  if (certificate === undefined || trusted === undefined) return false
  return new X509Certificate(certificate).verify(new X509Certificate(trusted).publicKey)
}
