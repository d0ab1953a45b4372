import { dirname } from 'node:path'
import { outputOf } from '../tool.mjs'

/** Downloads the locked crates of a Cargo package. Returns the folder and the version of each by its name. */
export function cratesOf(cwd) {
  const args = ['metadata', '--quiet', '--locked', '--format-version=1']
  const { packages } = JSON.parse(outputOf('cargo', args, { cwd }))
  return Object.fromEntries(
    packages.map(({ manifest_path, name, version }) => [name, { folder: dirname(manifest_path), version }]),
  )
}
