import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const COMMITS = { '0.2.0': '01cccabd', '0.8.0': '4f8efb61' }

type Version = keyof typeof COMMITS

export const PREVIOUS_DIR = folderOf('0.2.0')

export const PREVIOUS = programOf('0.2.0')

/** A built checkout. It is kept for later runs. */
function folderOf(version: Version): string {
  const cache = process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache')
  return join(cache, `ternmq-ci/releases/${COMMITS[version]}-${process.version}`)
}

export function programOf(version: Version): string {
  return join(folderOf(version), 'dist/program/main.js')
}

/** Builds a release from the history of this repository, unless that was done before. */
export function buildPrevious(version: Version = '0.2.0'): void {
  if (existsSync(programOf(version))) return
  const folder = folderOf(version)
  mkdirSync(dirname(folder), { recursive: true })
  const dir = mkdtempSync(`${folder}-`)
  try {
    execFileSync('tar', ['-x', '-C', dir], { input: archive(COMMITS[version]) })
    // this also builds
    execFileSync('npm', ['ci', '--prefer-offline', '--no-audit', '--no-fund'], { cwd: dir, stdio: 'inherit' })
    renameSync(dir, folder)
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

function archive(commit: string): Buffer {
  const cwd = fileURLToPath(new URL('.', import.meta.resolve('ternmq/package.json')))
  try {
    return execFileSync('git', ['archive', commit], { cwd, maxBuffer: 1024 ** 3 })
  } catch (cause) {
    throw new Error(`this clone lacks commit ${commit}. If it is shallow, run: git fetch --unshallow`, {
      cause,
    })
  }
}
