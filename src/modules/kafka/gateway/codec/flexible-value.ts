// Uses Kafka's flexible encoding for internal values: in stored tables, and in calls between broker groups.
import type { Draft, Type } from './schema.ts'
import { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

const writer = new WireWriter()

export function encodeValue<Value>(type: Type<Value>, value: Value | Draft<Value>): Buffer {
  type.write(writer.begin(true), value, 0)
  return writer.take()
}

/** @throws MqError badBody */
export function decodeValue<Value>(type: Type<Value>, encoded: Buffer): Value {
  return type.read(new WireReader().begin(encoded, 0, encoded.length, true), 0)
}
