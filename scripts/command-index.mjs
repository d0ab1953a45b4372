// Writes src/server/generated/: the lists of the files with commands, tools and shapes, in the core and in all modules.
// So a new command needs no entry anywhere. `lazy-index.ts` is for the command line, which loads only the files of the
// called word. `index.ts` is for the HTTP API and MCP, which need all of them.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const FOLDER = 'src/server/generated'

/** `verb('topic', 'create', ...)`, or a function that wraps it. A shortcut has an empty noun. */
const DECLARATION = /\b(?:verb|deletion|unsupportedVerb)\(\s*'([a-z-]*)',\s*(?:'([a-z-]+)')?/g

export function writeCommandIndex() {
  const modules = readdirSync('src/modules').filter((name) => existsSync(`src/modules/${name}/module.ts`))
  const files = verbFiles(['admin/verbs', ...modules.map((name) => `modules/${name}/admin/commands`)])
  const [tools, shapes] = ['tools', 'shapes'].map((name) =>
    modules.flatMap((module) =>
      exported(`modules/${module}/admin/${name}.ts`, /^export const (\w+(?:Tools|Shapes))\b/m),
    ),
  )
  const words = [...new Set(files.flatMap((file) => file.words))].sort()
  const byWord = (textOf) =>
    words.map((word) => `  '${word}': [${filesOf(files, word).map(textOf).join(', ')}],`).join('\n')
  const loader = ({ name, path }) => `async () => (await import('../../${path}')).${name}`
  const names = (list) => list.map(({ name }) => name).join(', ')
  write('lazy-index.ts', [
    `export const verbFiles: Readonly<Record<string, readonly (() => Promise<readonly Verb[]>)[]>> = {\n${byWord(loader)}\n}`,
    `export const toolLoaders: readonly (() => Promise<ModuleTools>)[] = [${tools.map(loader).join(', ')}]`,
  ])
  write('index.ts', [
    ...[...files, ...tools, ...shapes].map(({ name, path }) => `import { ${name} } from '../../${path}'`),
    `export const verbFiles: Readonly<Record<string, readonly (readonly Verb[])[]>> = {\n${byWord(({ name }) => name)}\n}`,
    `export const moduleTools: readonly ModuleTools[] = [${names(tools)}]`,
    `export const moduleShapes: readonly object[] = [${names(shapes)}]`,
  ])
}

/** The files that export a list of commands, unless another such file includes that list in its own. */
function verbFiles(folders) {
  const files = folders
    .filter((folder) => existsSync(`src/${folder}`))
    .flatMap((folder) =>
      readdirSync(`src/${folder}`)
        .sort()
        .map((name) => `${folder}/${name}`),
    )
    .filter((path) => /-verbs?\.ts$/.test(path))
    .flatMap((path) => exported(path, /^export const (\w+Verbs): readonly Verb\[\]/m))
  const isIncluded = ({ name }) => files.some(({ text }) => text.includes(`...${name}`))
  return files.filter((file) => !isIncluded(file)).map((file) => ({ ...file, words: wordsIn(file.path) }))
}

/** The first words of the commands in a file, and in the files with commands that it imports. */
function wordsIn(path) {
  const text = readFileSync(`src/${path}`, 'utf8')
  const imported = Array.from(text.matchAll(/from '\.\/([\w-]+-verbs?\.ts)'/g), ([, name]) =>
    join(dirname(path), name),
  )
  return [
    ...Array.from(text.matchAll(DECLARATION), ([, noun, name]) => noun || name),
    ...imported.flatMap(wordsIn),
  ]
}

/** The help of a noun begins with the commands of the file that is named after it. */
function filesOf(files, word) {
  const isOwn = ({ path }) => Number(basename(path) === `${word}-verbs.ts`)
  return files.filter(({ words }) => words.includes(word)).sort((one, other) => isOwn(other) - isOwn(one))
}

function exported(path, pattern) {
  const text = existsSync(`src/${path}`) ? readFileSync(`src/${path}`, 'utf8') : ''
  const name = pattern.exec(text)?.[1]
  return name ? [{ path, name, text }] : []
}

function write(name, statements) {
  const head = [
    '// Written by scripts/command-index.mjs.',
    "import type { ModuleTools, Verb } from '../../admin/verb.ts'",
  ]
  mkdirSync(FOLDER, { recursive: true })
  const [path, text] = [`${FOLDER}/${name}`, `${[...head, ...statements].join('\n')}\n`]
  // builds can run side by side
  if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text)
}
