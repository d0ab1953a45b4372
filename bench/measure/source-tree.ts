import { execFileSync } from 'node:child_process'
import { projectDir } from './paths.ts'

/** Benches write these files, and no figure depends on them. */
const REPORT_PATHS = ['README.md', 'README.zh-CN.md', 'docs/operations/sizing.md', 'docs/performance']

/**
 * The changed and new files of a checkout, apart from the reports.
 * @throws Error if the folder is not a git checkout
 */
export function uncommittedFiles(dir: string = projectDir): string[] {
  const argv = [
    'status',
    '--porcelain',
    '--untracked-files=normal',
    '--',
    '.',
    ...REPORT_PATHS.map((path) => `:!${path}`),
  ]
  const lines = execFileSync('git', argv, { cwd: dir, encoding: 'utf8' }).split('\n')
  return lines.filter((line) => line !== '').map((line) => line.slice(3))
}

/** @throws RangeError unless a commit has the code that would be measured */
export function requireCommittedTree(dir: string = projectDir): void {
  const files = uncommittedFiles(dir)
  if (files.length === 0) return
  throw new RangeError(
    `--write requires a committed tree, so that others can repeat the measurement. Commit or remove: ${files.join(', ')}`,
  )
}
