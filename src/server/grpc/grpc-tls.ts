import { MqError } from '../../base/errors.ts'
import type { ServerTls, TlsCredentials } from '../../base/host.ts'
import type { OwnCertificate } from '../../security/own-certificate.ts'
import type { Config } from '../config/settings.ts'

/**
 * TLS at the port for gRPC. Unlike the other ports, it has TLS without a certificate of the operator, because
 * most 5.x clients use TLS by default.
 * @param given TLS of the other ports
 */
export function grpcTlsOf(
  { tlsServerMode }: Config,
  given: ServerTls | undefined,
  own: OwnCertificate,
): ServerTls {
  return {
    mode: given?.mode ?? 'permissive',
    clientAuth: given?.clientAuth ?? 'none',
    protocols: ['h2'],
    isOnDemand: true,
    get credentials(): TlsCredentials {
      if (tlsServerMode !== 'disabled') return (given ?? own).credentials
      throw new MqError(
        'notSupported',
        'tlsServerMode is disabled: turn TLS off in the client, or remove this setting',
      )
    },
  }
}
