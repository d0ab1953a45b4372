import { basename, resolve } from 'node:path'
import { errnoOf, messageOf } from '../../../base/errors.ts'
import { type WrittenFile, writtenText } from '../../../base/written/text.ts'
import { avroImports } from './avro-imports.ts'
import type { Allowance, BodySchemas, Decoded, Origin, SchemaSources } from './body-schemas.ts'
import { undecodable } from './budget.ts'
import { SCHEMA_CHARACTERS_MAX, type Schema, type SchemaText } from './schema.ts'
import { type Loaded, RETRY_MS, SchemaCache } from './schema-cache.ts'
import { SchemaRegistry } from './schema-registry.ts'
import { readSchemasFile, type SchemaFile, type SchemasFile } from './schemas-file.ts'

/** Confluent's wire format begins with a zero byte, and the id of the schema as int32, big-endian. */
const HEADER_BYTES = 5

/** Kafka's LongSerializer writes keys that begin with a zero byte too. */
const LONG_BYTES = 8

const BODY_BYTES_MAX = 1024 * 1024
const REASON_LENGTH_MAX = 400

/** The schemas that a schemas file names. Changes of the files apply within `RETRY_MS`. Users see the errors, so these name no folders. */
export class OperatorSchemas implements BodySchemas {
  readonly #path: string
  readonly #sources: SchemaSources
  readonly #files: SchemaCache<string>
  #read: { readonly untilMs: number; readonly content: Promise<SchemasFile> } | undefined
  #registry: SchemaRegistry | undefined

  constructor(path: string, sources: SchemaSources) {
    this.#path = path
    this.#sources = sources
    this.#files = new SchemaCache(sources.clock, RETRY_MS)
  }

  async decode(
    given: Parameters<BodySchemas['decode']>[0],
    { kind, names, part }: Origin,
    allowance: Allowance,
  ): Promise<Decoded | undefined> {
    const bytes = 'whole' in given ? given.whole : given.cut
    try {
      const content = await this.#content()
      const file = names.map((name) => content[kind].get(name)?.[part]).find(Boolean)
      const [id, registry] = [schemaIdOf(bytes), this.#registry]
      if (!file && !(registry && id)) return mistakeOf(content.registry)
      if ('cut' in given) throw undecodable('only the start of the body is loaded')
      if (bytes.length > BODY_BYTES_MAX) throw undecodable('it is larger than 1 MiB')
      // plain Avro can begin with a zero byte too, so the file comes first
      const plain = file && (await this.#plain(file, bytes, allowance).catch(failure))
      if (!(registry && id) || (plain && !('error' in plain))) return plain
      const mayBeLong = part === 'key' && bytes.length === LONG_BYTES
      const registered = await framed(registry.schemaOf(id, mayBeLong), bytes, allowance).catch(failure)
      return mayBeLong && 'error' in registered ? plain : registered
    } catch (error) {
      return failure(error)
    }
  }

  async #plain(file: SchemaFile | Error, bytes: Buffer, allowance: Allowance): Promise<Decoded> {
    if (file instanceof Error) throw file
    const schema = await this.#files.get(JSON.stringify(file), () => this.#load(file))
    return matched(basename(file.path), () => schema.plain(bytes, allowance))
  }

  #content(): Promise<SchemasFile> {
    const nowMs = this.#sources.clock.monoMs()
    if (!this.#read || nowMs >= this.#read.untilMs)
      this.#read = { untilMs: nowMs + RETRY_MS, content: this.#readContent() }
    return this.#read.content
  }

  async #readContent(): Promise<SchemasFile> {
    const content = readSchemasFile(this.#fileIfThere(this.#path) ?? missing(this.#path))
    const access = content.registry instanceof Error ? undefined : content.registry
    if (JSON.stringify(access) !== JSON.stringify(this.#registry?.access))
      this.#registry = access && new SchemaRegistry(access, this.#sources)
    return content
  }

  async #load({ importPaths, path, type }: SchemaFile): Promise<Loaded> {
    let characters = 0
    const textOf = (name: string): SchemaText | undefined => {
      const file = this.#fileIfThere(name)
      const text = file && writtenText(file)
      characters += text?.length ?? 0
      if (characters > SCHEMA_CHARACTERS_MAX) throw undecodable(`${basename(path)} is too large`)
      return text === undefined ? undefined : { name, text }
    }
    const imported = (name: string): SchemaText | undefined =>
      importPaths.reduce<SchemaText | undefined>(
        (found, folder) => found ?? textOf(resolve(folder, name)),
        undefined,
      )
    const main = textOf(path) ?? missing(path)
    const defining = avroImports(importPaths, {
      list: (folder) => ifThere(folder, () => this.#sources.listFolder(folder)) ?? [],
      peek: (name) => this.#fileIfThere(name),
      take: textOf,
    })
    const schema = /\.proto$/i.test(path)
      ? (await import('./protobuf-schema.ts')).protobufSchema(main, imported, type)
      : (await import('./avro-schema.ts')).avroSchema(main, [], type, defining)
    return { schema, characters }
  }

  #fileIfThere(path: string): WrittenFile | undefined {
    return ifThere(path, () => ({ path, content: this.#sources.readFile(path), kind: 'invalidParameter' }))
  }
}

function ifThere<Result>(path: string, read: () => Result): Result | undefined {
  try {
    return read()
  } catch (cause) {
    if (errnoOf(cause) === 'ENOENT' || errnoOf(cause) === 'ENOTDIR') return undefined
    throw undecodable(`cannot read ${basename(path)}: ${errnoOf(cause) ?? messageOf(cause)}`, cause)
  }
}

/** 0 if there is none. Ids begin at 1, so small binary numbers are not mistaken for a header. */
function schemaIdOf(bytes: Buffer): number {
  return bytes.length >= HEADER_BYTES && bytes[0] === 0 ? Math.max(0, bytes.readInt32BE(1)) : 0
}

async function framed(loading: Promise<Schema>, bytes: Buffer, allowance: Allowance): Promise<Decoded> {
  const [schemaId, schema] = [schemaIdOf(bytes), await loading]
  const rest = bytes.subarray(HEADER_BYTES)
  return { schemaId, ...matched(`schema ${schemaId}`, () => schema.framed(rest, allowance)) }
}

function matched(schema: string, read: () => Decoded): Decoded {
  try {
    return read()
  } catch (cause) {
    throw undecodable(`it cannot be read with ${schema}: ${messageOf(cause)}`, cause)
  }
}

function mistakeOf(part: unknown): Decoded | undefined {
  return part instanceof Error ? failure(part) : undefined
}

function failure(error: unknown): Decoded {
  return { error: messageOf(error).slice(0, REASON_LENGTH_MAX) }
}

function missing(path: string): never {
  throw undecodable(`file ${basename(path)} does not exist`)
}
