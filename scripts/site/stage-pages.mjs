import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, extname, join, posix } from 'node:path'
import { IMAGE, replaceTargets, stagedPathOf } from './links.mjs'

/** The search covers only these, so that notes for developers and source files do not fill its results. */
const SEARCHED = /^(README|docs\/.*)\.md$/

const LANGUAGES = new Set(['go', 'java', 'json', 'js', 'properties', 'py', 'sh', 'ts', 'xml', 'yaml', 'yml'])

/**
 * Writes the given pages into `dir`, with all that their links lead to, so that no link leaves the site.
 * @returns the links to missing files
 */
export function stagePages(firstPages, dir) {
  const [sources, broken] = [new Set(firstPages), []]
  // the loop also visits what it adds
  for (const source of sources) {
    const path = join(dir, stagedPathOf(source))
    mkdirSync(dirname(path), { recursive: true })
    if (IMAGE.test(source)) {
      cpSync(source, path)
      continue
    }
    const text = replaceTargets(markdownOf(source), source, (target) => {
      if (!existsSync(target) || target.startsWith('..')) return broken.push(`${source}: ${target}`)
      sources.add(target)
      return `/${stagedPathOf(target)}`
    })
    writeFileSync(path, `---\nsearch: ${SEARCHED.test(source)}\n---\n${text}`)
  }
  return broken
}

/** Leaves out what git does not track, such as results of builds and the keys of local trials. */
function trackedEntriesOf(folder) {
  const paths = execFileSync('git', ['ls-files', '-z'], { cwd: folder, encoding: 'utf8' }).split('\0')
  return [...new Set(paths.map((path) => path.split('/')[0]))].filter((name) => name !== '')
}

function markdownOf(source) {
  if (statSync(source).isDirectory()) {
    const items = trackedEntriesOf(source).map((name) => `- [\`${name}\`](${posix.basename(source)}/${name})`)
    return `# \`${source}/\`\n\n${items.join('\n')}\n`
  }
  const text = readFileSync(source, 'utf8')
  if (source.endsWith('.md')) return text
  const [extension, fence] = [extname(source).slice(1).replace('mjs', 'js'), '`'.repeat(6)]
  return `# \`${source}\`\n\n${fence}${LANGUAGES.has(extension) ? extension : 'text'}\n${text.trimEnd()}\n${fence}\n`
}
