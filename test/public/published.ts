import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { problemsIn } from './comparison.ts'
import { parseCorrections, uncorrected } from './corrections.ts'
import { type Entry, keyOf, ownerOf } from './entry.ts'
import { extendList, parseList } from './entry-list.ts'
import { packageRoot } from './package-root.ts'
import { commandLine, observeHttp } from './product.ts'
import { publishedCommands } from './published-commands.ts'
import { publishedMetrics, publishedRoutes } from './published-http.ts'
import { publishedResults } from './published-results.ts'
import { publishedSettings } from './published-settings.ts'
import { publishedTypes } from './published-types.ts'
import { publishedVariables } from './published-variables.ts'

const folder = join(packageRoot, 'test/public')

/** All published entries, by list. */
type Published = ReadonlyMap<string, readonly Entry[]>

async function readPublished(): Promise<Published> {
  // the variables are read in another process, at the same time as the types
  const [variables, types, program, http] = await Promise.all([
    publishedVariables(),
    readTypes(),
    commandLine(),
    observeHttp(),
  ])
  return new Map([
    ...types,
    ['commands', publishedCommands(program)],
    ['settings', publishedSettings(program)],
    ['variables', variables],
    ['routes', publishedRoutes(http)],
    ['results', publishedResults()],
    ['metrics', await publishedMetrics(http)],
  ])
}

/** Exported types by entry point of package.json. `ternmq` itself is `ternmq/client`. */
async function readTypes(): Promise<[string, Entry[]][]> {
  const { exports }: { exports: Record<string, { import?: { types: string } }> } = JSON.parse(
    readFileSync(join(packageRoot, 'package.json'), 'utf8'),
  )
  const files = Object.entries(exports).flatMap(([path, { import: found }]) =>
    found && path !== '.' ? [{ name: path.slice('./'.length), path: join(packageRoot, found.types) }] : [],
  )
  const types = publishedTypes(files.map(({ path }) => path))
  return files.map(({ name }, index) => [name, types[index] ?? []])
}

/** First lines of a new list. */
const HEAD = `# The published API of TernMQ. A test fails if an entry disappears or changes. New entries are allowed.
# After adding something, run \`npm run docs\`. It adds the new entries, so that they are protected too, and changes no existing line.
# Explain a deliberate change of an entry in corrections.txt. Do not change its line here.
#
# name: fact | fact    \`name?\` is optional
# f(1 topic), f()      first parameter and result of f; the names of parameters may change
# {}, function         a type without a published name; its members, parameters and result have their own lines
# f<1>, T1, U1         type parameters: T of an export, U of its methods
`

function pathOf(list: string): string {
  return join(folder, `${list}.txt`)
}

/** Problems by list, in the format of corrections.txt. */
function problemsOf(published: Published): Map<string, string[]> {
  const all = [...published.values()].flat()
  const lists = readdirSync(folder).flatMap((file) => /^(?!corrections)(.*)\.txt$/.exec(file)?.[1] ?? [])
  return new Map(
    lists.map((list) => {
      const listed = parseList(readFileSync(pathOf(list), 'utf8'))
      return [list, problemsIn(listed, published.get(list) ?? [], all).map((problem) => `${list} ${problem}`)]
    }),
  )
}

function openProblems(problems: ReadonlyMap<string, readonly string[]>): string[] {
  return uncorrected(
    [...problems.values()].flat(),
    parseCorrections(readFileSync(pathOf('corrections'), 'utf8')),
  )
}

/** Returns all problems that no correction explains. */
export async function findProblems(): Promise<string[]> {
  return openProblems(problemsOf(await readPublished()))
}

/**
 * Adds new entries to the lists.
 * @throws Error if a listed entry has changed without a correction
 */
export async function extendLists(): Promise<void> {
  const published = await readPublished()
  const problems = problemsOf(published)
  const open = openProblems(problems)
  if (open.length > 0)
    throw new Error(`the lists in test/public were not changed, as there are problems:\n${open.join('\n')}`)
  for (const [list, entries] of published) {
    const corrected = new Set(
      problems.get(list)?.map((each) => keyOf(each.slice(list.length + 1).replace(/: .*/, ''))),
    )
    const isAsListed = (key: string): boolean =>
      key === '' || (!corrected.has(key) && isAsListed(ownerOf(key)))
    const text = existsSync(pathOf(list)) ? readFileSync(pathOf(list), 'utf8') : HEAD
    const added = entries.filter(({ name }) => isAsListed(keyOf(name)))
    writeFileSync(pathOf(list), extendList(text, added))
  }
}
