import { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

/** A protobuf message to encode. Fields with default values may be omitted. */
export type Draft<Value> = Value extends Buffer | string | number | boolean | undefined
  ? Value
  : Value extends ReadonlyMap<string, string>
    ? ReadonlyMap<string, string>
    : Value extends readonly (infer Item)[]
      ? readonly Draft<Item>[]
      : { readonly [Name in keyof Value]?: Draft<Value[Name]> | undefined }

/** Reads and writes one type of message. `npm run protobuf` generates these. */
export interface Codec<Value> {
  readonly read: (reader: WireReader) => Value
  readonly write: (writer: WireWriter, value: Draft<Value>) => void
}

/** Default value of protobuf `bytes` fields. */
export const NO_BYTES: Buffer = Buffer.alloc(0)

/** One writer shared by all encode calls. It is empty between calls. */
export const writer = new WireWriter()

/** Decodes a protobuf message. @throws MqError badBody */
export function decode<Value>({ read }: Pick<Codec<Value>, 'read'>, bytes: Buffer): Value {
  return read(new WireReader(bytes))
}

export function encode<Value>({ write }: Pick<Codec<Value>, 'write'>, value: Draft<Value>): Buffer {
  try {
    write(writer, value)
    return writer.take()
  } finally {
    writer.clear()
  }
}

/** Like `encode`, but adds gRPC's five-byte message prefix. */
export function encodeFramed<Value>({ write }: Pick<Codec<Value>, 'write'>, value: Draft<Value>): Buffer {
  try {
    writer.framed(write, value)
    return writer.take()
  } finally {
    writer.clear()
  }
}
