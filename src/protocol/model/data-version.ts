import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, REQUEST_BODY } from '../json/json-fields.ts'

/**
 * Version of a table (topics, groups). It changes with every change of the table. Holders of a copy
 * compare all three fields. All are integers; `timestamp` is in ms since 1970.
 */
export interface DataVersion {
  readonly counter: number
  readonly stateVersion: number
  readonly timestamp: number
}

/** Version of a table before its first change. */
export const DATA_VERSION_ZERO: DataVersion = { counter: 0, stateVersion: 0, timestamp: 0 }

/** Returns the version after a change at `nowMs`. */
export function nextDataVersion(version: DataVersion, nowMs: number): DataVersion {
  return { counter: version.counter + 1, stateVersion: version.stateVersion, timestamp: nowMs }
}

export function isSameVersion(left: DataVersion, right: DataVersion): boolean {
  return (
    left.counter === right.counter &&
    left.stateVersion === right.stateVersion &&
    left.timestamp === right.timestamp
  )
}

/** Converts the version to JSON, with the keys in fastjson's order. */
export function dataVersionJson(version: DataVersion): FastJson {
  return { counter: version.counter, stateVersion: version.stateVersion, timestamp: version.timestamp }
}

/**
 * Reads a version. Missing fields are 0.
 * @throws MqError badBody if a field has the wrong type
 */
export function readDataVersion(fields: JsonFields | undefined): DataVersion {
  if (fields === undefined) return DATA_VERSION_ZERO
  return {
    counter: fields.integer('counter', 0),
    stateVersion: fields.integer('stateVersion', 0),
    timestamp: fields.integer('timestamp', 0),
  }
}

/** Encodes the body of QUERY_DATA_VERSION and of its response. */
export function encodeDataVersion(version: DataVersion): Buffer {
  return fastJsonBytes(dataVersionJson(version))
}

/** @throws MqError badBody if a field has the wrong type */
export function decodeDataVersion(body: Buffer): DataVersion {
  return readDataVersion(JsonFields.ofLimitedBody(body, 'data version', REQUEST_BODY))
}
