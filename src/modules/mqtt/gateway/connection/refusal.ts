import { type ErrorKind, MqError } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import { encodeDisconnect } from '../codec/acks.ts'
import { connack } from '../codec/connect.ts'
import { isAllowedText } from '../codec/fields.ts'
import { MqttError, type Reason } from '../codec/mqtt-error.ts'
import type { Recipient } from '../codec/publish-writer.ts'

/** The MQTT reason for each error kind. MQTT has no fitting code for the other kinds. */
const REASON_BY_KIND: Readonly<Partial<Record<ErrorKind, Reason>>> = {
  noPermission: 'notAuthorized',
  busy: 'serverBusy',
  outOfMemory: 'quotaExceeded',
  notWritable: 'quotaExceeded',
  notSupported: 'serverUnavailable',
  notMaster: 'serverUnavailable',
  notLeader: 'serverUnavailable',
  shuttingDown: 'serverUnavailable',
  closed: 'serverUnavailable',
}

/** Substitutes for the reason codes that DISCONNECT or CONNACK must not carry. */
const DISCONNECT_SUBSTITUTES: Readonly<Partial<Record<Reason, Reason>>> = { serverUnavailable: 'serverBusy' }
const CONNACK_SUBSTITUTES: Readonly<Partial<Record<Reason, Reason>>> = {
  serverShuttingDown: 'serverUnavailable',
  sessionTakenOver: 'serverUnavailable',
  administrativeAction: 'serverUnavailable',
}

export const SHUTDOWN_ERROR: MqttError = new MqttError(
  'serverShuttingDown',
  'the broker stops or changes its role',
)

export const NOT_STORED_ERROR: MqttError = new MqttError(
  'serverUnavailable',
  'the broker could not store a change',
)

/** Converts an error to the `MqttError` that the client gets. An unexpected error is logged. */
export function refusalOf(error: unknown, log: Logger): MqttError {
  if (error instanceof MqttError) return error
  if (error instanceof MqError)
    return new MqttError(REASON_BY_KIND[error.kind] ?? 'implementationSpecificError', error.message)
  log.error({ err: error }, 'could not handle a packet of an MQTT client')
  return new MqttError('unspecifiedError', 'see the log of the broker')
}

/** Whether the broker, not the client, caused the disconnect. The will message is then delayed by a grace period. */
export function isOutage({ reason }: MqttError): boolean {
  return reason === 'serverShuttingDown' || reason === 'serverUnavailable'
}

/** Returns the CONNACK or DISCONNECT that reports an error, if the client's version has one. */
export function lastPacket(
  { level, packetBytesMax }: Recipient,
  error: MqttError,
  isConnected: boolean,
): Buffer | undefined {
  const encode = isConnected ? encodeDisconnect : connack
  const reason = (isConnected ? DISCONNECT_SUBSTITUTES : CONNACK_SUBSTITUTES)[error.reason] ?? error.reason
  const explained = isAllowedText(error.message) && encode(level, reason, { reasonString: error.message })
  return explained && explained.length <= packetBytesMax ? explained : encode(level, reason, {})
}
