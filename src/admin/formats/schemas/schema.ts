import type { Allowance, Decoded } from './body-schemas.ts'

/** A schema, or one that it refers to. */
export interface SchemaText {
  /** Its path, or the name that it is imported by. */
  readonly name: string
  readonly text: string
}

/** A parsed schema. Its methods throw if the bytes do not match it. */
export interface Schema {
  /** Reads bytes that have nothing but the fields. */
  plain(bytes: Buffer, allowance: Allowance): Decoded
  /** Reads what follows the id in Confluent's wire format. */
  framed(bytes: Buffer, allowance: Allowance): Decoded
}

/** Limits for a schema together with all that it refers to. */
export const SCHEMA_CHARACTERS_MAX = 1024 * 1024
export const SCHEMA_PARTS_MAX = 100
