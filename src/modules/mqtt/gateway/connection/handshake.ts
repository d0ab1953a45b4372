import type { DevicePermit } from '../../model/devices/device-permit.ts'
import { NO_EXPIRY_SECONDS } from '../../model/types/client.ts'
import { isValidName } from '../../model/types/names.ts'
import type { Connect } from '../codec/connect.ts'
import { MqttError } from '../codec/mqtt-error.ts'
import type { Properties } from '../codec/properties.ts'
import type { MqttParts, MqttPeer } from './parts.ts'
import { SHUTDOWN_ERROR } from './refusal.ts'

/** The values negotiated for a connection at CONNECT. Later changes of the settings do not affect them. */
export interface NegotiatedOptions {
  readonly clientId: string
  readonly keepAliveSeconds: number
  readonly expirySeconds: number
  /** The largest packet that the client may send. `receiveMax` and `aliasesMax` also limit the client. */
  readonly packetBytesMax: number
  readonly receiveMax: number
  readonly aliasesMax: number
}

/** Validates CONNECT and applies the limits. @throws MqttError if the broker refuses it regardless of the user */
export function negotiateOptions(parts: MqttParts, connect: Connect): NegotiatedOptions {
  const { broker, settings } = parts
  const { isCleanStart, keepAliveSeconds, level, properties, will } = connect
  if (broker.role.isSlave)
    throw new MqttError('useAnotherServer', 'this broker is a slave; connect to its master')
  if (properties.authenticationMethod !== undefined)
    throw new MqttError('badAuthenticationMethod', 'the broker has no authentication methods; use a password')
  if (will && !isValidName(will.message.key))
    throw new MqttError('topicNameInvalid', 'the topic of the will is empty, or has a wildcard')
  const expirySeconds = level === 5 || isCleanStart ? (properties.sessionExpiry ?? 0) : NO_EXPIRY_SECONDS
  // Limit the keep-alive only in MQTT 5, since older versions cannot tell the client.
  const secondsMax = level === 5 ? settings.mqttKeepAliveSecondsMax : 0
  return {
    clientId: clientIdOf(parts, connect),
    keepAliveSeconds: Math.min(keepAliveSeconds, secondsMax) || keepAliveSeconds || secondsMax,
    expirySeconds: Math.min(expirySeconds, settings.mqttSessionExpirySecondsMax),
    packetBytesMax: Math.min(settings.mqttPacketBytesMax, broker.settings.maxMessageSize),
    receiveMax: settings.mqttReceiveMax,
    aliasesMax: settings.mqttReceivedAliasesMax,
  }
}

function clientIdOf({ random, settings }: MqttParts, { clientId, isCleanStart, level }: Connect): string {
  const lengthMax = settings.mqttClientIdLengthMax
  if (clientId.length > lengthMax)
    throw new MqttError('clientIdentifierNotValid', `the client id has more than ${lengthMax} characters`)
  if (clientId !== '') return clientId
  if (level === 5 || (level === 4 && isCleanStart)) return `auto-${random.bytes(9).toString('hex')}`
  throw new MqttError('clientIdentifierNotValid', 'a persistent session and MQTT 3.1 require a client id')
}

export function connackProperties(connect: Connect, terms: NegotiatedOptions): Properties {
  return {
    ...(terms.clientId !== connect.clientId && { assignedClientId: terms.clientId }),
    ...(terms.keepAliveSeconds !== connect.keepAliveSeconds && { serverKeepAlive: terms.keepAliveSeconds }),
    ...(terms.expirySeconds < (connect.properties.sessionExpiry ?? 0) && {
      sessionExpiry: terms.expirySeconds,
    }),
    maximumPacketSize: terms.packetBytesMax,
    // Paho for Java reads Receive Maximum as signed. Omit the default of 65535, and lower other values to fit.
    ...(terms.receiveMax < 0xffff && { receiveMaximum: Math.min(terms.receiveMax, 0x7fff) }),
    topicAliasMaximum: terms.aliasesMax,
  }
}

/** Waits until users and sessions are loaded, and checks the credentials. @throws MqError, MqttError */
export async function logIn(
  peer: MqttPeer,
  { password, user }: Connect,
  clientId: string,
): Promise<DevicePermit> {
  const { broker, earlyClients, gate, settings } = peer.parts
  while (!broker.queues.isServing) {
    if (peer.isEnding) throw SHUTDOWN_ERROR
    await new Promise<void>((resolve) => earlyClients.push(resolve))
  }
  const { tls } = peer.socket
  const certifiedUser = { none: undefined, CN: tls?.commonName, DN: tls?.subject }[
    settings.mqttCertificateUser
  ]
  const source = { address: peer.address, ip: peer.remote.host, isTls: tls !== undefined }
  return gate.logIn(source, { certifiedUser, clientId, password, tls, user }, () => !peer.isEnding)
}
