import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** TernMQ 0.2.0. */
const COMMIT = '01cccabd'

/** A built checkout of the previous release. It is kept for later runs. */
export const PREVIOUS_DIR = join(
  process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'),
  `ternmq-ci/releases/${COMMIT}-${process.version}`,
)

export const PREVIOUS = join(PREVIOUS_DIR, 'dist/program/main.js')

/** Builds the previous release from the history of this repository, unless that was done before. */
export function buildPrevious(): void {
  if (existsSync(PREVIOUS)) return
  mkdirSync(dirname(PREVIOUS_DIR), { recursive: true })
  const dir = mkdtempSync(`${PREVIOUS_DIR}-`)
  try {
    execFileSync('tar', ['-x', '-C', dir], { input: archive() })
    // this also builds
    execFileSync('npm', ['ci', '--prefer-offline', '--no-audit', '--no-fund'], { cwd: dir, stdio: 'inherit' })
    renameSync(dir, PREVIOUS_DIR)
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

function archive(): Buffer {
  const cwd = fileURLToPath(new URL('.', import.meta.resolve('ternmq/package.json')))
  try {
    return execFileSync('git', ['archive', COMMIT], { cwd, maxBuffer: 1024 ** 3 })
  } catch (cause) {
    throw new Error(`this clone lacks commit ${COMMIT}. If it is shallow, run: git fetch --unshallow`, {
      cause,
    })
  }
}
