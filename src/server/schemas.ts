import { readdirSync } from 'node:fs'
import type { BodySchemas } from '../admin/formats/schemas/body-schemas.ts'
import { httpGet } from '../base/host/real/http-calls.ts'
import { readUserFile } from '../base/host/real/user-file.ts'
import type { Clock } from '../base/host.ts'

/** Returns a lazy loader for the schemas that admin commands use to decode bodies. Undefined without `path`. */
export function schemaLoaderOf(
  path: string | undefined,
  clock: Clock,
): (() => Promise<BodySchemas>) | undefined {
  if (!path) return undefined
  let loading: Promise<BodySchemas> | undefined
  return () => {
    loading ??= import('../admin/formats/schemas/operator-schemas.ts').then(
      ({ OperatorSchemas }) =>
        new OperatorSchemas(path, {
          clock,
          get: httpGet,
          readFile: readUserFile,
          listFolder: readdirSync,
        }),
    )
    return loading
  }
}
