import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'

/**
 * Commits the files of this checkout, as they are now, to a new repository. Returns its URL for
 * `npm install`.
 */
export function gitUrlOfCheckout(folder) {
  const options = { encoding: 'utf8', maxBuffer: 2 ** 26, timeout: 300_000, killSignal: 'SIGKILL' }
  const git = (cwd, ...args) => execFileSync('git', args, { cwd, ...options })
  const files = git('.', 'ls-files', '-z', '--cached', '--others', '--exclude-standard').split('\0')
  for (const file of files.filter((each) => each !== '' && existsSync(each))) {
    mkdirSync(join(folder, dirname(file)), { recursive: true })
    cpSync(file, join(folder, file))
  }
  git(folder, 'init', '--quiet')
  git(folder, 'add', '--all', '--force')
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost', '-c', 'commit.gpgsign=false']
  git(folder, ...author, 'commit', '--quiet', '--message', 'checkout')
  return `git+${pathToFileURL(folder).href}`
}
