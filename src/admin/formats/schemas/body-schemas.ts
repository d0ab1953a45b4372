import type { Clock } from '../../../base/host.ts'
import type { Get } from '../../../base/http-client.ts'

/** A body or key as JSON. Integers of 64 bits are strings. */
export type Field = string | number | boolean | null | readonly Field[] | { readonly [name: string]: Field }

/** A body or key as fields, or the reason why it has none. */
export type Decoded =
  | {
      readonly format: 'avro' | 'protobuf'
      /** Full name of the record or message. */
      readonly type: string
      readonly schemaId?: number
      readonly value: Field
    }
  | { readonly error: string }

/** Where bytes come from. The first of the names that has a schema file counts. */
export interface Origin {
  readonly kind: 'topics' | 'queues'
  readonly names: readonly string[]
  readonly part: 'body' | 'key'
}

/** Limits the work for one body, and the size of its fields. */
export interface Allowance {
  /** About the characters of the JSON. Decoding subtracts from it. */
  left: number
}

/** The operator's schemas. Its implementation and the libraries are loaded for the first message. */
export interface BodySchemas {
  /**
   * @param bytes `cut` is the start of a longer body
   * @returns undefined if the bytes have no schema
   */
  decode(
    bytes: { readonly whole: Buffer } | { readonly cut: Buffer },
    origin: Origin,
    allowance: Allowance,
  ): Promise<Decoded | undefined>
}

/** What schemas are loaded with. */
export interface SchemaSources {
  readonly clock: Clock
  readonly get: Get
  /** @throws the error of the disk */
  readFile(path: string): Buffer
  /** The names in a folder. @throws the error of the disk */
  listFolder(path: string): readonly string[]
}
