import { readdirSync } from 'node:fs'
import { join } from 'node:path'

const FOLDER = 'docs/start'

/** The pages whose commands CI runs, in a clone or a package. */
export function pagePaths(root = '.'): string[] {
  const names = readdirSync(join(root, FOLDER)).filter((name) => name.endsWith('.md'))
  return ['README.md', ...names.sort().map((name) => `${FOLDER}/${name}`)].map((path) => join(root, path))
}
