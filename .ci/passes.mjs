// The last pass of each piece of the long tier. The file is tracked, so that another machine can continue.
import { spawnSync } from 'node:child_process'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'

export const PASSES_FILE = '.ci/passes.json'

/** @returns by the name of a piece: commit, date, seconds, cpuSeconds, and the seed if it has one */
export function readPasses() {
  try {
    // editors on Windows can add a byte order mark, which `trim` removes
    const passes = JSON.parse(readFileSync(PASSES_FILE, 'utf8').trim())
    for (const [name, { commit, date, seconds }] of Object.entries(passes))
      if (!commit || Number.isNaN(Date.parse(date)) || !(seconds >= 0))
        throw new Error(`${name} must have commit, date and seconds`)
    return passes
  } catch (cause) {
    const advice = 'After a merge, keep the later line of each piece. To begin anew, write {} into the file'
    throw new Error(`Cannot read ${PASSES_FILE}: ${cause.message}. ${advice}.`, { cause })
  }
}

/** Writes one line per piece, so that the passes of two machines can be merged. */
export function recordPass({ cpuS, name, seed, wallS }, commit) {
  const date = new Date().toISOString().replace(/\.\d+/, '')
  const passes = { ...readPasses(), [name]: { commit, date, seconds: wallS, cpuSeconds: cpuS, seed } }
  const lines = Object.keys(passes)
    .sort()
    .map((each) => `  "${each}": ${JSON.stringify(passes[each])}`)
  writeFileSync(`${PASSES_FILE}.new`, `{\n${lines.join(',\n')}\n}\n`)
  renameSync(`${PASSES_FILE}.new`, PASSES_FILE)
}

/** @returns the commit that is checked out, or undefined if a file other than the passes differs from it */
export function cleanCommit() {
  const isClean = !hasChanged('HEAD', ['.', `:!${PASSES_FILE}`])
  return isClean ? git('rev-parse', '--short=8', 'HEAD').stdout.trim() : undefined
}

/** Whether the working tree differs from a commit in these paths. It does if the clone lacks that commit. */
export function hasChanged(commit, paths) {
  const untracked = git('ls-files', '--others', '--exclude-standard', '--', ...paths)
  return (
    git('diff', '--quiet', '--end-of-options', commit, '--', ...paths).status !== 0 || untracked.stdout !== ''
  )
}

function git(...args) {
  return spawnSync('git', args, { encoding: 'utf8' })
}
