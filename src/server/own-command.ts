import { fileURLToPath } from 'node:url'

/**
 * The arguments with which `process.execPath` runs this program again, before those of a command.
 * @param nodeFlags flags for Node.js
 */
export function ownArguments(nodeFlags: readonly string[] = []): string[] {
  // the single executable takes neither a script nor flags of Node.js
  if (process.getBuiltinModule('node:sea').isSea()) return []
  // the bundles are beside main.js
  return [...nodeFlags, fileURLToPath(new URL('main.js', import.meta.url))]
}
