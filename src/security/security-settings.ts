import { isAddressRange } from '../auth/address-range.ts'
import { USERS_MAX } from '../auth/user-table.ts'
import { MqError } from '../base/errors.ts'
import {
  flag,
  integer,
  keyPassword,
  path,
  type Setting,
  secret,
  text,
  type ValuesOf,
  word,
} from '../base/setting.ts'

/** The security settings, as documented in docs/operations/security.md. */
export const securitySettings = {
  authenticationEnabled: flag(false, 'require requests to be signed by a user'),
  authorizationEnabled: flag(false, 'apply the permissions of users. Off: each user may do everything'),
  aclEnable: flag(false, 'require signed requests, and accept the accounts of plainAclFile (ACL 1.0) too'),
  plainAclFile: path('conf/plain_acl.yml', 'YAML file with the ACL 1.0 accounts'),
  identityFile: path('', 'YAML file with the identity providers whose tokens are accepted. Empty: none'),
  certificateUser: word(
    'none',
    ['none', 'CN', 'DN'],
    'the part of a client certificate that names the user of a client without other credentials, in all protocols',
  ),
  initAuthenticationUser: secret(
    'super user to create if it does not exist, {"username":"…","password":"…"}',
  ),
  innerClientAuthenticationCredentials: secret(
    'super user with which the broker signs its requests to NameServers and other brokers, such as its master, {"accessKey":"…","secretKey":"…"}',
  ),
  usersMax: integer(
    USERS_MAX,
    { min: 1, max: 1_000_000 },
    'number of users from which new ones are refused. Stored users always load. The devices of MQTT do not count',
  ),
  superUsersReadSecrets: flag(
    false,
    "let super users read the secret of a user, as copyUser, the login of RocketMQ's dashboard and RocketMQ's proxy require. Each read is logged",
  ),
  amqpRemoteGuest: flag(
    false,
    'let a stored user with the name guest log in to AMQP and its management API from other machines',
  ),
  proxyProtocolAddresses: addressRanges(
    'load balancers that may send the address of a client with the PROXY protocol. Empty: none',
  ),
  // The TLS settings. Settings files may also use RocketMQ's names, such as tls.server.certPath.
  tlsServerMode: word(
    'permissive',
    ['disabled', 'permissive', 'enforcing'],
    'TLS for clients. permissive: clients may use it, enforcing: they must. Without a certificate, only the port for gRPC has TLS',
  ),
  tlsServerCertPath: path('', 'certificate of broker and NameServer with its chain, PEM'),
  tlsServerKeyPath: path('', 'private key of tlsServerCertPath, PEM'),
  tlsServerKeyPassword: keyPassword('password of the private key of tlsServerKeyPath'),
  tlsServerNeedClientAuth: word(
    'none',
    ['none', 'optional', 'require'],
    'whether clients may or must send a certificate. It is always verified',
  ),
  tlsServerTrustCertPath: path('', 'certificate authorities for certificates of clients, PEM'),
  tlsServerCrlPath: path(
    '',
    'revocation lists, PEM or DER. Each authority that signs certificates of clients then needs a current one',
  ),
  tlsEnable: flag(false, 'use TLS for connections of the broker to NameServers and to its master'),
  tlsClientAuthServer: flag(true, 'verify the certificates of NameServers and of the master'),
  tlsClientCertPath: path('', 'certificate that the broker sends to NameServers and to its master, PEM'),
  tlsClientKeyPath: path('', 'private key of tlsClientCertPath, PEM'),
  tlsClientKeyPassword: keyPassword('password of the private key of tlsClientKeyPath'),
  tlsClientTrustCertPath: path(
    '',
    'certificate authorities for NameServers and the master, PEM. Empty: those of Node.js',
  ),
}

export type SecuritySettings = ValuesOf<typeof securitySettings>

/** Declares a setting whose value is a comma-separated list of IP addresses and ranges. */
export function addressRanges(about: string): Setting<string> {
  const bounds = 'IP addresses or ranges such as 10.0.0.0/24, joined by "," or ";"'
  const parse = (settingName: string, given: string): string => {
    const ranges = given.split(/[\s,;]+/).filter((range) => range !== '')
    const wrong = ranges.find((range) => !isAddressRange(range))
    if (wrong === undefined) return ranges.join(',')
    throw new MqError('badSetting', `${settingName} must be ${bounds}, got "${wrong.slice(0, 100)}"`)
  }
  return { ...text('', about), bounds, parse }
}
