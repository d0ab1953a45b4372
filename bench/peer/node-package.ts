import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchDir } from '../measure/paths.ts'

/**
 * Installs the newest Node.js of a major version from the npm package `node` below bench/peer/bin,
 * unless it is already there.
 * @returns path of the program
 */
export function nodeOf(major: string): string {
  if (!/^\d+$/.test(major)) throw new RangeError(`--nodes must be major versions, got "${major}"`)
  const dir = join(benchDir, 'peer/bin', `node-${major}`)
  const program = join(dir, 'node_modules/node/bin/node')
  if (existsSync(program)) return program
  mkdirSync(dir, { recursive: true })
  writeFileSync(join(dir, 'package.json'), '{ "private": true }\n')
  // its install script downloads the program
  const argv = ['install', '--silent', '--no-audit', '--no-fund', '--ignore-scripts=false', `node@${major}`]
  execFileSync('npm', argv, { cwd: dir, stdio: ['ignore', 2, 2], timeout: 600_000 })
  return program
}

/** Output of `node --version` without the `v`. */
export function versionOf(program: string): string {
  return execFileSync(program, ['--version'], { encoding: 'utf8' }).trim().slice(1)
}
