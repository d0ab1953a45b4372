// The administrator and the certificate of measured servers. Both are public, and only for loopback.
import { join } from 'node:path'
import { benchDir } from '../measure/paths.ts'
import type { Properties } from './properties.ts'
import type { Account } from './remoting.ts'

export const ADMIN: Account = { accessKey: 'root', secretKey: 'root-secret' }

/** With these settings, TernMQ and RocketMQ require users and policies. */
export const USER_SETTINGS: Properties = {
  authenticationEnabled: true,
  authorizationEnabled: true,
  initAuthenticationUser: JSON.stringify({ username: ADMIN.accessKey, password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: '{"accessKey":"inner","secretKey":"inner-secret"}',
}

export function certificatePath(name: string): string {
  return join(benchDir, '../test/fixtures/tls', name)
}

export const TERNMQ_CERTIFICATE: Properties = {
  tlsServerCertPath: certificatePath('server.pem'),
  tlsServerKeyPath: certificatePath('server.key'),
}
