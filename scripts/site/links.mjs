// The links of a Markdown file, and the place of their targets in the site. Paths are relative to the project.
import { existsSync, statSync } from 'node:fs'
import { posix } from 'node:path'

/** A code block or a code span, which has no links, or else the target of a link. */
const CODE_OR_TARGET = /^ *(`{3,}).*?^ *\1|(`+)[^`]+\2|\]\(([^)#\s]+)(#[^)\s]*)?\)/gms

export const IMAGE = /\.(png|jpe?g|gif|svg|webp)$/

/** Replaces the target of each link to a file or folder by `replace(path)`. Its anchor stays. */
export function replaceTargets(text, page, replace) {
  return text.replace(CODE_OR_TARGET, (all, _fence, _ticks, target, anchor = '') =>
    target === undefined || isExternal(target) ? all : `](${replace(sourceOf(page, target))}${anchor})`,
  )
}

export function isExternal(target) {
  return /^[a-z]+:/.test(target)
}

/** The file that a link shows. As on GitHub, that of a folder is its README, if it has one. */
export function sourceOf(page, target) {
  const path = posix.join(posix.dirname(page), target).replace(/\/$/, '')
  return existsSync(`${path}/README.md`) ? posix.join(path, 'README.md') : path
}

/** The path of a source among the generator's files. Folders and other files than pages and images get a page. */
export function stagedPathOf(source) {
  // static hosts often hide names that begin with a dot
  const path = source.replace(/(^|\/)\./g, '$1dot-')
  if (IMAGE.test(path)) return path
  if (path.endsWith('.md')) return path.replace(/(^|\/)README\.md$/, '$1index.md')
  return statSync(source).isDirectory() ? `${path}/index.md` : `${path}.md`
}
