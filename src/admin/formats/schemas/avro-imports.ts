import { join } from 'node:path'
import { encodingOf, type UserFile } from '../../../base/written/text.ts'
import type { SchemaText } from './schema.ts'

/** For each folder in turn, the files that may define the type with this full name. */
export type AvroImports = (fullName: string) => Iterable<readonly SchemaText[]>

interface SchemaFolders {
  list(folder: string): readonly string[]
  /** Reads a file only to search it. Unlike `load`, this does not count towards the schema size limit. */
  peek(path: string): UserFile | undefined
  load(path: string): SchemaText | undefined
}

/** Captures the last part of each type or field name that a schema text defines. */
const DEFINED_NAME = /"name"\s*:\s*"(?:[^"]*\.)?([^".]*)"/g

/**
 * Avro has no import statement, and no rule for file names. So all `.avsc` files of a folder are searched, then those of its
 * subfolder for the namespace. Only files that have the name are parsed, so a mistake in another one has no effect.
 */
export function avroImports(
  importPaths: readonly string[],
  { list, peek, load }: SchemaFolders,
): AvroImports {
  const indexOf = memoize((folder) =>
    list(folder)
      .filter((name) => /^[^.].*\.avsc$/i.test(name))
      .sort()
      .flatMap((name) => peek(join(folder, name)) ?? [])
      .map(({ content, path }) => {
        const found = new TextDecoder(encodingOf(content)).decode(content).matchAll(DEFINED_NAME)
        return { path, names: new Set(Array.from(found, ([, name]) => name)) }
      }),
  )
  const textOf = memoize(load)
  return function* (fullName) {
    const space = fullName.split('.')
    const name = space.pop()
    for (const folder of new Set(importPaths.flatMap((path) => [path, join(path, ...space)])))
      yield indexOf(folder).flatMap(({ names, path }) => (names.has(name) && textOf(path)) || [])
  }
}

function memoize<Result>(read: (path: string) => Result): (path: string) => Result {
  const results = new Map<string, Result>()
  return (path) => {
    const result = results.get(path) ?? read(path)
    results.set(path, result)
    return result
  }
}
