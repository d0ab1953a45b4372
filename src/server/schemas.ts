import { readdirSync } from 'node:fs'
import type { BodySchemas } from '../admin/formats/schemas/body-schemas.ts'
import { httpGet } from '../base/host/real/http-calls.ts'
import { readWrittenFile } from '../base/host/real/written-file.ts'
import type { Clock } from '../base/host.ts'

/** Returns the `schemas` of `VerbContext`. Nothing is loaded before its first call. */
export function schemasOf(path: string | undefined, clock: Clock): (() => Promise<BodySchemas>) | undefined {
  if (!path) return undefined
  let loading: Promise<BodySchemas> | undefined
  return () => {
    loading ??= import('../admin/formats/schemas/operator-schemas.ts').then(
      ({ OperatorSchemas }) =>
        new OperatorSchemas(path, {
          clock,
          get: httpGet,
          readFile: readWrittenFile,
          listFolder: readdirSync,
        }),
    )
    return loading
  }
}
