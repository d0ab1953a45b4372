import { dirname, resolve } from 'node:path'
import { MqError } from '../../../base/errors.ts'
import type { UserFile } from '../../../base/written/text.ts'
import { readYaml, type YamlValue } from '../yaml/yaml-value.ts'
import type { BodyOrigin } from './body-schemas.ts'
import type { RegistryAccess } from './schema-registry.ts'

/** A schema file for bodies or keys that have no Confluent header. */
export interface SchemaFile {
  readonly path: string
  readonly type: string | undefined
  /** The folders that are searched for the schema's imports, in this order. */
  readonly importPaths: readonly string[]
}

type Entry = { readonly [Part in BodyOrigin['part']]?: SchemaFile | Error | undefined }
type Mapped = ReadonlyMap<string, Entry>

/** The parsed file of the `schemasFile` setting. An invalid section holds an Error, so that the others still work. */
export interface SchemasFile extends Readonly<Record<BodyOrigin['kind'], Mapped>> {
  readonly registry: RegistryAccess | Error | undefined
}

/** @throws MqError with line and column, but without values, which may be secret */
export function readSchemasFile(file: UserFile): SchemasFile {
  const folder = dirname(file.path)
  const { registry, topics, queues, importPaths } = readYaml(file).fields([
    'registry',
    'topics',
    'queues',
    'importPaths',
  ])
  const folders = resultOrError(() => importPaths.list().map((each) => resolve(folder, each.text())))
  const fileOf = (schema: YamlValue, type?: YamlValue): SchemaFile | undefined => {
    if (!schema.given && !type?.given) return undefined
    const path = resolve(folder, schema.text())
    if (!/\.(avsc|json|proto)$/i.test(path)) throw schema.error('must end with .avsc, .json or .proto')
    if (folders instanceof Error) throw folders
    return { path, type: type?.given?.text(), importPaths: [...folders, folder, dirname(path)] }
  }
  const entryOf = (entry: YamlValue): Entry => {
    if (!entry.given) throw entry.error('needs the path of a schema file')
    if (entry.kind === 'text') return { body: fileOf(entry) }
    const { schema, type, keySchema, keyType } = entry.fields(['schema', 'type', 'keySchema', 'keyType'])
    return {
      body: resultOrError(() => fileOf(schema, type)),
      key: resultOrError(() => fileOf(keySchema, keyType)),
    }
  }
  const mapped = (table: YamlValue): Mapped => {
    const mistakes = new Map<string, Error>()
    return new Map(
      [...table.table((name, error) => mistakes.set(name, error))].map(([name, value]) => {
        const entry = mistakes.get(name) ?? resultOrError(() => entryOf(value))
        return [name, entry instanceof Error ? { body: entry } : entry]
      }),
    )
  }
  const access = registry.given && resultOrError(() => registryAccessOf(registry))
  return { registry: access, topics: mapped(topics), queues: mapped(queues) }
}

function resultOrError<Result>(read: () => Result): Result | Error {
  try {
    return read()
  } catch (error) {
    if (error instanceof MqError) return error
    throw error
  }
}

function registryAccessOf(registry: YamlValue): RegistryAccess {
  const { url, user, password, token } = registry.fields(['url', 'user', 'password', 'token'])
  const parsed = URL.canParse(url.text()) ? new URL(url.text()) : undefined
  if (!parsed || !/^https?:$/.test(parsed.protocol)) throw url.error('must begin with http:// or https://')
  if (parsed.username || parsed.password || parsed.search)
    throw url.error('must have no credentials or query. Use the keys user and password')
  const hasUser = Boolean(user.given ?? password.given)
  if (token.given && hasUser) throw token.error('cannot be used together with user and password')
  if (token.given && !/^[!-~]+$/.test(token.text())) throw token.error('must be ASCII without spaces')
  const basic = hasUser ? Buffer.from(`${user.text()}:${password.text()}`).toString('base64') : undefined
  return {
    url: parsed.origin + parsed.pathname.replace(/\/?$/, '/'),
    authorization: basic ? `Basic ${basic}` : token.given && `Bearer ${token.text()}`,
  }
}
