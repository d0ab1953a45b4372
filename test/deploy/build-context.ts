import { cpSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

interface Rule {
  readonly pattern: RegExp
  readonly isException: boolean
}

/** Copies the files of a folder that its .dockerignore leaves for a build, and returns their paths. */
export function copyBuildContext(folder: string, target: string): string[] {
  const lines = readFileSync(join(folder, '.dockerignore'), 'utf8').split('\n')
  const rules = lines.filter((line) => line !== '' && !line.startsWith('#')).map(ruleOf)
  const files = filesIn(folder, '').filter(
    (path) => rules.findLast(({ pattern }) => pattern.test(path))?.isException ?? true,
  )
  for (const path of files) {
    mkdirSync(dirname(join(target, path)), { recursive: true })
    cpSync(join(folder, path), join(target, path), { verbatimSymlinks: true })
  }
  return files
}

/** A pattern also matches everything in the folders that it matches. */
function ruleOf(line: string): Rule {
  const forms: Readonly<Record<string, string>> = { '**/': '(.*/)?', '*': '[^/]*', '.': '\\.' }
  const text = line.replace(/^!/, '').replace(/\*\*\/|[*.]/g, (form) => forms[form] ?? form)
  return { pattern: new RegExp(`^${text}(/|$)`), isException: line.startsWith('!') }
}

function filesIn(root: string, folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name)
    return entry.isDirectory() ? filesIn(root, path) : [path]
  })
}
