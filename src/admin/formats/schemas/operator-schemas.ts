import { basename, resolve } from 'node:path'
import { errnoOf, messageOf } from '../../../base/errors.ts'
import { decodeUserText, type UserFile } from '../../../base/written/text.ts'
import { avroImports } from './avro-imports.ts'
import type { BodyOrigin, BodySchemas, DecodeBudget, DecodeResult, SchemaSources } from './body-schemas.ts'
import { decodeError } from './budget.ts'
import { SCHEMA_CHARACTERS_MAX, type Schema, type SchemaText } from './schema.ts'
import { type LoadedSchema, RETRY_MS, SchemaCache } from './schema-cache.ts'
import { SchemaRegistry } from './schema-registry.ts'
import { readSchemasFile, type SchemaFile, type SchemasFile } from './schemas-file.ts'

/** Confluent's wire format begins with a zero byte, and the id of the schema as int32, big-endian. */
const HEADER_BYTES = 5

/** The size of a Kafka LongSerializer key, whose leading zero byte must not be taken for Confluent's header. */
const LONG_BYTES = 8

const BODY_BYTES_MAX = 1024 * 1024
const REASON_LENGTH_MAX = 400

/**
 * Decodes with the schemas listed in the operator's schemas file. File changes apply within `RETRY_MS`. Errors are
 * shown to users, so they name no folders.
 */
export class OperatorSchemas implements BodySchemas {
  readonly #path: string
  readonly #sources: SchemaSources
  readonly #schemaFileCache: SchemaCache<string>
  #cachedFile: { readonly untilMs: number; readonly content: Promise<SchemasFile> } | undefined
  #registry: SchemaRegistry | undefined

  constructor(path: string, sources: SchemaSources) {
    this.#path = path
    this.#sources = sources
    this.#schemaFileCache = new SchemaCache(sources.clock, RETRY_MS)
  }

  async decode(
    given: Parameters<BodySchemas['decode']>[0],
    { kind, names, part }: BodyOrigin,
    allowance: DecodeBudget,
  ): Promise<DecodeResult | undefined> {
    const bytes = 'whole' in given ? given.whole : given.cut
    try {
      const content = await this.#schemasFile()
      const file = names.map((name) => content[kind].get(name)?.[part]).find(Boolean)
      const [id, registry] = [schemaIdOf(bytes), this.#registry]
      if (!file && !(registry && id)) return failureIfError(content.registry)
      if ('cut' in given) throw decodeError('only the start of the body is loaded')
      if (bytes.length > BODY_BYTES_MAX) throw decodeError('it is larger than 1 MiB')
      // Try the configured schema file before the registry: plain Avro can begin with a zero, like Confluent's header.
      const plain = file && (await this.#plain(file, bytes, allowance).catch(failure))
      if (!(registry && id) || (plain && !('error' in plain))) return plain
      const mayBeLong = part === 'key' && bytes.length === LONG_BYTES
      const registered = await decodeConfluentFramed(
        registry.schemaOf(id, mayBeLong),
        bytes,
        allowance,
      ).catch(failure)
      return mayBeLong && 'error' in registered ? plain : registered
    } catch (error) {
      return failure(error)
    }
  }

  async #plain(file: SchemaFile | Error, bytes: Buffer, allowance: DecodeBudget): Promise<DecodeResult> {
    if (file instanceof Error) throw file
    const schema = await this.#schemaFileCache.get(JSON.stringify(file), () => this.#load(file))
    return decodeNamingSchema(basename(file.path), () => schema.decodePlain(bytes, allowance))
  }

  #schemasFile(): Promise<SchemasFile> {
    const nowMs = this.#sources.clock.monoMs()
    if (!this.#cachedFile || nowMs >= this.#cachedFile.untilMs)
      this.#cachedFile = { untilMs: nowMs + RETRY_MS, content: this.#readContent() }
    return this.#cachedFile.content
  }

  async #readContent(): Promise<SchemasFile> {
    const content = readSchemasFile(this.#fileIfThere(this.#path) ?? throwMissingFile(this.#path))
    const access = content.registry instanceof Error ? undefined : content.registry
    if (JSON.stringify(access) !== JSON.stringify(this.#registry?.access))
      this.#registry = access && new SchemaRegistry(access, this.#sources)
    return content
  }

  async #load({ importPaths, path, type }: SchemaFile): Promise<LoadedSchema> {
    let characters = 0
    const textOf = (name: string): SchemaText | undefined => {
      const file = this.#fileIfThere(name)
      const text = file && decodeUserText(file)
      characters += text?.length ?? 0
      if (characters > SCHEMA_CHARACTERS_MAX) throw decodeError(`${basename(path)} is too large`)
      return text === undefined ? undefined : { name, text }
    }
    const imported = (name: string): SchemaText | undefined =>
      importPaths.reduce<SchemaText | undefined>(
        (found, folder) => found ?? textOf(resolve(folder, name)),
        undefined,
      )
    const main = textOf(path) ?? throwMissingFile(path)
    const defining = avroImports(importPaths, {
      list: (folder) => readIfExists(folder, () => this.#sources.listFolder(folder)) ?? [],
      peek: (name) => this.#fileIfThere(name),
      load: textOf,
    })
    const schema = /\.proto$/i.test(path)
      ? (await import('./protobuf-schema.ts')).protobufSchema(main, imported, type)
      : (await import('./avro-schema.ts')).avroSchema(main, [], type, defining)
    return { schema, characters }
  }

  #fileIfThere(path: string): UserFile | undefined {
    return readIfExists(path, () => ({
      path,
      content: this.#sources.readFile(path),
      kind: 'invalidParameter',
    }))
  }
}

function readIfExists<Result>(path: string, read: () => Result): Result | undefined {
  try {
    return read()
  } catch (cause) {
    if (errnoOf(cause) === 'ENOENT' || errnoOf(cause) === 'ENOTDIR') return undefined
    throw decodeError(`cannot read ${basename(path)}: ${errnoOf(cause) ?? messageOf(cause)}`, cause)
  }
}

/** Reads the schema id from Confluent's header, or 0. Ids begin at 1, so small binary numbers are not taken for one. */
function schemaIdOf(bytes: Buffer): number {
  return bytes.length >= HEADER_BYTES && bytes[0] === 0 ? Math.max(0, bytes.readInt32BE(1)) : 0
}

async function decodeConfluentFramed(
  loading: Promise<Schema>,
  bytes: Buffer,
  allowance: DecodeBudget,
): Promise<DecodeResult> {
  const [schemaId, schema] = [schemaIdOf(bytes), await loading]
  const rest = bytes.subarray(HEADER_BYTES)
  return { schemaId, ...decodeNamingSchema(`schema ${schemaId}`, () => schema.decodeFramed(rest, allowance)) }
}

function decodeNamingSchema(schema: string, read: () => DecodeResult): DecodeResult {
  try {
    return read()
  } catch (cause) {
    throw decodeError(`it cannot be read with ${schema}: ${messageOf(cause)}`, cause)
  }
}

function failureIfError(part: unknown): DecodeResult | undefined {
  return part instanceof Error ? failure(part) : undefined
}

function failure(error: unknown): DecodeResult {
  return { error: messageOf(error).slice(0, REASON_LENGTH_MAX) }
}

function throwMissingFile(path: string): never {
  throw decodeError(`file ${basename(path)} does not exist`)
}
