import { testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'

/**
 * NameServer and broker accept only TLS. They trust each other and clients by the same certificate
 * authority.
 */
export const MUTUAL_TLS = {
  tlsServerMode: 'enforcing',
  tlsServerCertPath: testPemPath('server.pem'),
  tlsServerKeyPath: testPemPath('server.key'),
  tlsServerNeedClientAuth: 'require',
  tlsServerTrustCertPath: testPemPath('ca.pem'),
  tlsEnable: 'true',
  tlsClientTrustCertPath: testPemPath('ca.pem'),
  tlsClientCertPath: testPemPath('client.pem'),
  tlsClientKeyPath: testPemPath('client.key'),
}
