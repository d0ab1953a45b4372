import type { DecodeBudget, DecodeResult } from './body-schemas.ts'

/** The source text of a schema, or of a schema that it refers to. */
export interface SchemaText {
  /** The schema's file path, or the name that it is imported by. */
  readonly name: string
  readonly text: string
}

/** A parsed schema. Its methods throw if the bytes do not match it. */
export interface Schema {
  /** Decodes bytes that have no header before the encoded fields. */
  decodePlain(bytes: Buffer, allowance: DecodeBudget): DecodeResult
  /** Decodes the bytes that follow the schema id in Confluent's wire format. */
  decodeFramed(bytes: Buffer, allowance: DecodeBudget): DecodeResult
}

/** Size limits for a schema including all its references. */
export const SCHEMA_CHARACTERS_MAX = 1024 * 1024
export const SCHEMA_FILES_MAX = 100
