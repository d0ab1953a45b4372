/** The reason codes of MQTT 5.0 §2.4 that the broker uses. */
export const REASONS = {
  success: 0,
  noMatchingSubscribers: 0x10,
  noSubscriptionExisted: 0x11,
  unspecifiedError: 0x80,
  malformedPacket: 0x81,
  protocolError: 0x82,
  implementationSpecificError: 0x83,
  unsupportedProtocolVersion: 0x84,
  clientIdentifierNotValid: 0x85,
  notAuthorized: 0x87,
  maximumConnectTime: 0xa0,
  serverUnavailable: 0x88,
  serverBusy: 0x89,
  serverShuttingDown: 0x8b,
  badAuthenticationMethod: 0x8c,
  keepAliveTimeout: 0x8d,
  sessionTakenOver: 0x8e,
  topicNameInvalid: 0x90,
  packetIdentifierNotFound: 0x92,
  receiveMaximumExceeded: 0x93,
  topicAliasInvalid: 0x94,
  packetTooLarge: 0x95,
  quotaExceeded: 0x97,
  administrativeAction: 0x98,
  useAnotherServer: 0x9c,
} as const

export type Reason = keyof typeof REASONS

/** The lowest reason code that reports a failure. */
export const FIRST_FAILURE_CODE = 0x80

/** An error that closes an MQTT connection, with its reason code. */
export class MqttError extends Error {
  readonly reason: Reason

  constructor(reason: Reason, message: string) {
    super(message)
    this.reason = reason
  }
}

export function malformedPacketError(problem: string): MqttError {
  return new MqttError('malformedPacket', problem)
}

export function protocolViolationError(problem: string): MqttError {
  return new MqttError('protocolError', problem)
}
