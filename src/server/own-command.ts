import { fileURLToPath } from 'node:url'

/**
 * Returns the arguments that make `process.execPath` run this program again. Append a command's arguments.
 * @param nodeFlags flags for Node.js
 */
export function relaunchArguments(nodeFlags: readonly string[] = []): string[] {
  // The single executable takes neither a script nor Node.js flags.
  if (process.getBuiltinModule('node:sea').isSea()) return []
  // This code may run from any bundle, and all bundles are in the same folder as main.js.
  return [...nodeFlags, fileURLToPath(new URL('main.js', import.meta.url))]
}
