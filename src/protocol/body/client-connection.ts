import type { FastJson } from '../json/fastjson.ts'
import type { JsonFields } from '../json/json-fields.ts'
import { type ClientKind, kindExtensionsJson, readClientKind } from './client-kind.ts'

/** Connection of a client in a group. */
export interface ClientConnection extends ClientKind {
  readonly clientId: string
  /** `host:port` of the client. */
  readonly clientAddr: string
  /** Topics and filters of this consumer. A TernMQ extension, for groups whose members differ. */
  readonly subscribed?: string
}

/** Converts the connection to JSON, with the keys in fastjson's order. */
export function clientConnectionJson(connection: ClientConnection): FastJson {
  const { clientAddr, clientId, language, subscribed, version } = connection
  return {
    clientAddr,
    clientId,
    language,
    ...(subscribed && { subscribed }),
    version,
    ...kindExtensionsJson(connection),
  }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function readClientConnection(fields: JsonFields): ClientConnection {
  const subscribed = fields.text('subscribed', '')
  return {
    ...(subscribed && { subscribed }),
    clientId: fields.text('clientId'),
    clientAddr: fields.text('clientAddr', ''),
    ...readClientKind(fields),
  }
}
