import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
import type { ListedClient } from '../model/listed-client.ts'
import { type ClientConnection, clientConnectionJson, readClientConnection } from './client-connection.ts'
import { type ClientKind, kindExtensionsJson, readClientKind } from './client-kind.ts'

/** Encodes the producers of a group: the response to GET_PRODUCER_CONNECTION_LIST. */
export function encodeProducerConnection(connections: readonly ClientConnection[]): Buffer {
  return fastJsonBytes({ connectionSet: connections.map(clientConnectionJson) })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeProducerConnection(body: Buffer): ClientConnection[] {
  return JsonFields.ofBody(body, 'producer connection').objects('connectionSet', readClientConnection)
}

/** A producer in the response to GET_ALL_PRODUCER_INFO. */
export interface ProducerInfo extends ClientKind {
  readonly clientId: string
  readonly remoteIP: string
  /** Time of the last heartbeat, in ms since 1970. */
  readonly lastUpdateTimestamp: number
  /** A TernMQ extension, only with `WITH_LISTED`. */
  readonly user?: string | undefined
}

/** Encodes all producers by group: the response to GET_ALL_PRODUCER_INFO. */
export function encodeProducerTable(
  table: ReadonlyMap<string, readonly ProducerInfo[]>,
  listed?: readonly ListedClient[],
): Buffer {
  const data = new Map<FastJson, FastJson>()
  for (const [group, producers] of table) data.set(group, producers.map(producerInfoJson))
  return fastJsonBytes({
    data,
    listed: listed?.map((client) => ({ ...client, uses: client.uses?.map((each) => ({ ...each })) })),
  })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeProducerTable(body: Buffer): Map<string, ProducerInfo[]> {
  return JsonFields.ofBody(body, 'producer table').table('data', (value, path) =>
    new JsonFields({ producers: value }, path).objects('producers', readProducerInfo),
  )
}

function producerInfoJson(producer: ProducerInfo): FastJson {
  const { clientId, language, lastUpdateTimestamp, remoteIP, user, version } = producer
  return { clientId, language, lastUpdateTimestamp, remoteIP, user, version, ...kindExtensionsJson(producer) }
}

function readProducerInfo(fields: JsonFields): ProducerInfo {
  return {
    clientId: fields.text('clientId'),
    remoteIP: fields.text('remoteIP', ''),
    ...readClientKind(fields),
    ...(fields.has('user') && { user: fields.text('user') }),
    lastUpdateTimestamp: fields.integer('lastUpdateTimestamp', 0),
  }
}
