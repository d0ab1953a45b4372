import type { Clock } from '../../../base/host.ts'
import type { HttpGet } from '../../../base/http-client.ts'

/** A decoded message body or key, as a JSON value. 64-bit integers are strings. */
export type DecodedValue =
  | string
  | number
  | boolean
  | null
  | readonly DecodedValue[]
  | { readonly [name: string]: DecodedValue }

/** The result of decoding a body or key with a schema: its fields, or the reason for the failure. */
export type DecodeResult =
  | {
      readonly format: 'avro' | 'protobuf'
      /** The full name of the Avro record or Protobuf message. */
      readonly type: string
      readonly schemaId?: number
      readonly value: DecodedValue
    }
  | { readonly error: string }

/** The topic or queue that a body comes from, by which its schema file is looked up. */
export interface BodyOrigin {
  readonly kind: 'topics' | 'queues'
  readonly names: readonly string[]
  readonly part: 'body' | 'key'
}

/** Limits the work for decoding one body, and the size of the result. */
export interface DecodeBudget {
  /** The remaining budget, roughly in characters of JSON output. Decoding subtracts from it. */
  left: number
}

/** Decodes message bodies with the operator's Avro or Protobuf schemas. Loaded lazily, as its libraries are large. */
export interface BodySchemas {
  /**
   * @param bytes `whole`, or `cut` for the start of a truncated body
   * @returns undefined if the bytes have no schema
   */
  decode(
    bytes: { readonly whole: Buffer } | { readonly cut: Buffer },
    origin: BodyOrigin,
    allowance: DecodeBudget,
  ): Promise<DecodeResult | undefined>
}

/** The dependencies for loading schemas. */
export interface SchemaSources {
  readonly clock: Clock
  readonly get: HttpGet
  /** @throws the file system error */
  readFile(path: string): Buffer
  /** Lists the file names in a folder. @throws the file system error */
  listFolder(path: string): readonly string[]
}
