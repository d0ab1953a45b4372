// Settings with which a server requires TLS, users and permissions. ShapeLoad.java logs in as `root`, and creates the
// user of its clients.
import { readFileSync } from 'node:fs'
import type { Properties } from '../peer/properties.ts'
import { certificatePath, TERNMQ_CERTIFICATE, USER_SETTINGS } from '../peer/security.ts'

const SECURITY = 'org.apache.kafka.common.security'

export const CA_FILE: string = certificatePath('ca.pem')

export const SECURE_TERNMQ: Properties = {
  ...USER_SETTINGS,
  ...TERNMQ_CERTIFICATE,
  tlsServerMode: 'enforcing',
}

export function secureKafka(): Properties {
  const pem = (name: string): string => readFileSync(certificatePath(name), 'utf8').replaceAll('\n', ' ')
  return {
    'listener.security.protocol.map': 'CLIENTS:SASL_SSL,CONTROLLER:PLAINTEXT',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': pem('server.key'),
    'ssl.keystore.certificate.chain': pem('server.pem'),
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': CA_FILE,
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.clients.plain.sasl.jaas.config': `${SECURITY}.plain.PlainLoginModule required username="root" password="root-secret" user_root="root-secret";`,
    'listener.name.clients.scram-sha-256.sasl.jaas.config': `${SECURITY}.scram.ScramLoginModule required;`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:root',
  }
}
