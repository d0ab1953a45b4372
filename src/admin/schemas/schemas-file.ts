import { dirname, resolve } from 'node:path'
import type { WrittenFile } from '../../base/written/text.ts'
import { readYaml, type YamlValue } from '../yaml/yaml-value.ts'
import type { Origin } from './body-schemas.ts'
import type { RegistryAccess } from './schema-registry.ts'

/** A file with the schema of plain bodies or keys. */
export interface SchemaFile {
  readonly path: string
  readonly type: string | undefined
  /** Where its imports are looked for, in this order. */
  readonly importPaths: readonly string[]
}

type Mapped = ReadonlyMap<string, Readonly<Record<Origin['part'], SchemaFile | undefined>>>

/** The content of the file that `schemasFile` names. */
export interface SchemasFile extends Readonly<Record<Origin['kind'], Mapped>> {
  readonly registry: RegistryAccess | undefined
}

/** @throws MqError with line and column, and without values */
export function readSchemasFile(file: WrittenFile): SchemasFile {
  const folder = dirname(file.path)
  const { registry, topics, queues, importPaths } = readYaml(file).fields([
    'registry',
    'topics',
    'queues',
    'importPaths',
  ])
  const folders = importPaths.list().map((each) => resolve(folder, each.text()))
  const fileOf = (schema: YamlValue, type?: YamlValue): SchemaFile | undefined => {
    if (!schema.given && !type?.given) return undefined
    const path = resolve(folder, schema.text())
    if (!/\.(avsc|json|proto)$/i.test(path)) throw schema.error('must end with .avsc, .json or .proto')
    return { path, type: type?.given?.text(), importPaths: [...folders, folder, dirname(path)] }
  }
  const mapped = (table: YamlValue): Mapped =>
    new Map(
      [...table.table()].map(([name, entry]) => {
        if (!entry.given) throw entry.error('needs the path of a schema file')
        if (entry.kind === 'text') return [name, { body: fileOf(entry), key: undefined }]
        const { schema, type, keySchema, keyType } = entry.fields(['schema', 'type', 'keySchema', 'keyType'])
        return [name, { body: fileOf(schema, type), key: fileOf(keySchema, keyType) }]
      }),
    )
  return { registry: registry.given && accessOf(registry), topics: mapped(topics), queues: mapped(queues) }
}

function accessOf(registry: YamlValue): RegistryAccess {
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
