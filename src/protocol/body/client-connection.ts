import { isLanguageName, type LanguageName } from '../frame/language.ts'
import type { FastJson } from '../json/fastjson.ts'
import type { JsonFields } from '../json/json-fields.ts'

/** Connection of a client in a group. */
export interface ClientConnection {
  readonly clientId: string
  /** `host:port` of the client. */
  readonly clientAddr: string
  readonly language: LanguageName
  /** Ordinal of the client's release. */
  readonly version: number
  /** Topics and filters of this consumer. An extension of TernMQ, for groups whose members differ. */
  readonly subscribed?: string
}

/** Converts the connection to JSON, with the keys in fastjson's order. */
export function clientConnectionJson(connection: ClientConnection): FastJson {
  const { clientAddr, clientId, language, subscribed, version } = connection
  return { clientAddr, clientId, language, ...(subscribed && { subscribed }), version }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function readClientConnection(fields: JsonFields): ClientConnection {
  const subscribed = fields.text('subscribed', '')
  return {
    ...(subscribed && { subscribed }),
    clientId: fields.text('clientId'),
    clientAddr: fields.text('clientAddr', ''),
    language: readLanguage(fields),
    version: fields.int32('version', 0),
  }
}

/**
 * Reads the field `language`. Returns OTHER if it is missing or unknown, so that one unusual client
 * does not make the whole list unreadable.
 */
export function readLanguage(fields: JsonFields): LanguageName {
  const name = fields.text('language', 'OTHER')
  return isLanguageName(name) ? name : 'OTHER'
}
