// Broker settings that several suites share.
import { join } from 'node:path'
import { projectDir } from './places.mjs'

export const certificates = join(projectDir, 'test/fixtures/tls')

/**
 * TLS and plain clients use the same ports. Clients with TLS check TernMQ's certificate. RocketMQ
 * creates one of its own, which is not checked.
 */
export const tlsServer = {
  tlsServerCertPath: join(certificates, 'server.pem'),
  tlsServerKeyPath: join(certificates, 'server.key'),
}

/** Switches on all features that are off by default, with short intervals for the checks. */
export const featureSettings = {
  messageDelayLevel: Array.from({ length: 18 }, (_, level) => `${level + 1}s`).join(' '),
  enablePropertyFilter: true,
  traceTopicEnable: true,
  recallMessageEnable: true,
  transactionTimeOut: 4000,
  transactionCheckInterval: 2000,
  transactionCheckMax: 5,
}

/** A broker that requires signatures. This user has all permissions. */
export const credentials = { accessKey: 'operator', secretKey: 'operator-secret' }
const authPackage = 'org.apache.rocketmq.auth'
export const aclSettings = {
  authenticationEnabled: true,
  authorizationEnabled: true,
  // RocketMQ requires the classes that store users and permissions
  authenticationMetadataProvider: `${authPackage}.authentication.provider.LocalAuthenticationMetadataProvider`,
  authorizationMetadataProvider: `${authPackage}.authorization.provider.LocalAuthorizationMetadataProvider`,
  initAuthenticationUser: JSON.stringify({
    username: credentials.accessKey,
    password: credentials.secretKey,
  }),
}
