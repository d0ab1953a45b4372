import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { flagName } from '#ternmq/server/config/config.ts'
import { verbs } from '#ternmq/server/offers.ts'
import { clientOptionsDoc } from '../scripts/docs/client-options-doc.ts'
import { compatibilityDoc } from '../scripts/docs/compatibility-doc.ts'
import { errorsDoc, settingsDoc } from '../scripts/docs/reference-docs.ts'
import { storeFilesDoc } from '../scripts/docs/store-files-doc.ts'
import { verbsDoc } from '../scripts/docs/verbs-doc.ts'
import { supportedRequests } from './supported-requests.ts'

const root = findRoot(dirname(fileURLToPath(import.meta.url)))

function findRoot(from: string): string {
  return existsSync(join(from, 'package.json')) ? from : findRoot(dirname(from))
}

/** Folders that tools write. `docs/api` is generated too. */
const BUILT = /(^|\/)(node_modules|target|dist|\.\w+)$|^docs\/api$/

const files = [
  ...readdirSync(root).filter((name) => name.endsWith('.md')),
  ...['.ci', 'bench', 'dashboard', 'deploy', 'docs', 'engine', 'examples', 'scripts', 'src', 'test'].flatMap(
    filesIn,
  ),
]

const pages = files.filter((path) => path.endsWith('.md'))

/** Pages that name source files and functions. */
const codePages = pages.filter((page) => /^(CONTRIBUTING|(docs\/internals|src)\/.*)\.md$/.test(page))

const commands = Object.keys(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).scripts)

function filesIn(folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`
    if (entry.isFile()) return [path]
    return entry.isDirectory() && !BUILT.test(path) ? filesIn(path) : []
  })
}

function read(page: string): string {
  return readFileSync(join(root, page), 'utf8')
}

function isThere(path: string, heading: string | undefined): boolean {
  if (!existsSync(join(root, path))) return false
  return heading === undefined || headingsOf(path).includes(heading)
}

/** Returns the anchors of a page's headings, as GitHub makes them. */
function headingsOf(page: string): string[] {
  const text = read(page).replace(/^```.*?^```/gms, '')
  return [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-'),
  )
}

/**
 * Returns the path of a file that a page names: relative to the root, to `src/`, or to the folder of
 * the page.
 */
function findFile(page: string, name: string): string | undefined {
  return [`${dirname(page)}/${name}`, name, `src/${name}`].find((path) => existsSync(join(root, path)))
}

describe('generated pages', () => {
  it('match the code (npm run docs updates them)', async () => {
    assert.equal(read('docs/reference/settings.md'), settingsDoc())
    assert.equal(read('docs/reference/errors.md'), errorsDoc())
    assert.equal(read('docs/reference/store-files.md'), storeFilesDoc())
    assert.equal(read('docs/reference/verbs.md'), verbsDoc())
    assert.equal(read('docs/reference/client-options.md'), clientOptionsDoc())
    assert.equal(read('docs/reference/compatibility.md'), compatibilityDoc(await supportedRequests()))
  })
})

describe('all pages', () => {
  it('link to existing files and headings', () => {
    const broken = pages.flatMap((page) =>
      [...read(page).matchAll(/\]\(([^)#\s]*)(?:#([^)\s]+))?[^)\s]*\)/g)]
        .filter(([, file = '']) => !/^[a-z]+:/.test(file))
        .filter(([, file = '', heading]) => !isThere(file === '' ? page : join(dirname(page), file), heading))
        .map(([link]) => `${page}: ${link}`),
    )
    assert.deepEqual(broken, [])
  })

  it('are in the index of the manual', () => {
    const index = read('docs/README.md')
    const lost = pages
      .filter((page) => /^docs\/(?!README|decisions\/\d)/.test(page))
      .filter((page) => !index.includes(`](${page.slice('docs/'.length)})`))
    assert.deepEqual(lost, [])
  })

  it('name existing scripts of package.json', () => {
    const unknown = pages.flatMap((page) =>
      [...read(page).matchAll(/\bnpm run (?:--silent )?([\w:]+)/g)]
        .map(([, command = '']) => command)
        .filter((command) => !commands.includes(command))
        .map((command) => `${page}: npm run ${command}`),
    )
    assert.deepEqual(unknown, [])
  })

  it('and all messages give commands only options that they have', () => {
    const common = ['namesrv', 'context', 'json', 'yes', 'help']
    const flags = new Map(
      verbs.map(({ name, noun, options }) => [
        `${noun} ${name}`.trim(),
        [...common, ...Object.keys(options).map(flagName)],
      ]),
    )
    const unknown = [...pages, ...files.filter((path) => /^src\/.*(?<!\.test)\.ts$/.test(path))].flatMap(
      (file) =>
        // a command ends with its code span, clause or line
        [
          ...read(file).matchAll(
            /(?:\bternmq |`(?!ternmq ))([a-z-]+)( [a-z][a-z-]*)?((?:(?![.,:;] |ternmq )[^`|\n])*)/g,
          ),
        ].flatMap(([text, first = '', second, rest = '']) => {
          const known = flags.get(first + second) ?? flags.get(first)
          const given = [...rest.matchAll(/ --([a-z][a-z-]*)/g)]
          return known && given.some(([, flag = '']) => !known.includes(flag)) ? [`${file}: ${text}`] : []
        }),
    )
    assert.deepEqual(unknown, [])
  })

  it('name existing source files', () => {
    const missing = codePages.flatMap((page) =>
      [...read(page).matchAll(/`([\w./-]+\.(?:ts|mjs))`/g)]
        .map(([, name = '']) => name)
        .filter((name) => !findFile(page, name))
        .map((name) => `${page}: ${name}`),
    )
    assert.deepEqual(missing, [])
  })

  it('name functions that exist in the file at the start of the line', () => {
    const missing = codePages.flatMap((page) =>
      [...read(page).matchAll(/^(?:-|\d+\.) `([\w./-]+\.ts)`(.*)$/gm)].flatMap(([, name = '', rest = '']) => {
        const file = findFile(page, name)
        const text = file ? read(file) : ''
        return [...rest.matchAll(/`(#?[A-Za-z]\w*)(?:\(\))?`/g)]
          .map(([, identifier = '']) => identifier)
          .filter((identifier) => !new RegExp(`(^|[^\\w#])${identifier}\\b`, 'm').test(text))
          .map((identifier) => `${page}: ${identifier} in ${name}`)
      }),
    )
    assert.deepEqual(missing, [])
  })

  it('list the layers and their imports as in tsconfig.json', () => {
    const page = read('docs/internals/architecture.md')
    const common = /^The common layers of all modules are (.*)$/m.exec(page)?.[1] ?? ''
    const rows = [...page.matchAll(/^\| \[`([a-z\d/]+)`\]\S+ \|[^|]*\|([^|]*)\|$/gm)]
    const named = Object.fromEntries(
      rows.map(([, layer = '', below = '']) => [
        layer,
        [...below.replace('the common layers', common).matchAll(/`([a-z\d/]+)`/g)].map(([, each]) => each),
      ]),
    )
    for (const [layer, below] of Object.entries(named)) {
      if (layer === 'server') continue // may import all layers
      const config = JSON.parse(read(`src/${layer}/tsconfig.json`))
      const references = config.references.map(({ path }: { path: string }) =>
        normalize(join(layer, path)).replaceAll('\\', '/'),
      )
      assert.deepEqual(below.toSorted(), references.toSorted(), `the row of ${layer} in architecture.md`)
      assert(pages.includes(`src/${layer}/README.md`), `${layer} has no README`)
    }
    const layers = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((name) => /.tsconfig\.json$/.test(name))
      .map((name) => dirname(name).replaceAll('\\', '/'))
    assert.deepEqual(Object.keys(named).toSorted(), layers.toSorted())
  })
})

describe('comments, messages and recipes', () => {
  it('refer to existing pages and headings', () => {
    const references = files
      .filter((path) => !/^test\/(fixtures|vectors)\/.*(?<!\.md|\.ts)$/.test(path))
      .flatMap((path) =>
        [...read(path).matchAll(/\b((?:docs|src)\/(?!\S*NAME)[\w/-]+\.md)(?:#([\w-]+))?/g)].map(
          ([link, page, heading]) => ({
            path,
            link,
            page,
            heading,
          }),
        ),
      )
    assert.ok(references.length > 80, `${references.length} references`)
    const broken = references
      .filter(({ page = '', heading }) => !isThere(page, heading))
      .map(({ path, link }) => `${path}: ${link}`)
    assert.deepEqual(broken, [])
  })
})
