import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { projectDir } from '../../interop/runner/places.mjs'

/** Path of a file in test/connectors. */
export function sourceOf(...names) {
  return join(projectDir, 'test/connectors', ...names)
}

/** Copies the settings of a connector, with the NameServer of this run instead of the default one. */
export async function copySettings(from, to, broker) {
  const text = await readFile(sourceOf(from), 'utf8')
  await writeFile(to, text.replaceAll('127.0.0.1:9876', broker.namesrv))
}
