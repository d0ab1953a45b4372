// Pre-encodes the items of a long response over several turns, so that the final write only copies bytes.
import { type AnyApi, isFlexible } from './api.ts'
import type { Draft, Type } from './schema.ts'
import { WireWriter } from './wire-writer.ts'

export interface Encoded {
  readonly encoded: Buffer
  /** The first non-zero `errorCode` field in the encoded value. */
  readonly firstError?: number
}

const writer = new WireWriter()

/** Extends a schema type so that it also writes values that `encode` has already encoded. */
export function orEncoded<Value>(type: Type<Value>): Type<Value & Partial<Encoded>> {
  const write = (target: WireWriter, value: Partial<Encoded>, version: number): void => {
    target.errorCode ||= value.firstError ?? 0
    if (value.encoded) target.raw(value.encoded)
    else type.write(target, value, version)
  }
  return { ...type, write } as Type<Value & Partial<Encoded>>
}

export function encode<Value>(api: AnyApi, version: number, type: Type<Value>, value: Draft<Value>): Encoded {
  type.write(writer.begin(isFlexible(api, version)), value, version)
  return { firstError: writer.errorCode, encoded: writer.take() }
}
