import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const root = findRoot(dirname(fileURLToPath(import.meta.url)))

function findRoot(from: string): string {
  return existsSync(join(from, 'package.json')) ? from : findRoot(dirname(from))
}

/** Code that runs: examples and tests. */
const runCode = ['examples', 'test/e2e', 'test/nestjs', 'src']
  .flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.(ts|java|go)$/.test(name) && !name.includes('node_modules'))
      .filter((name) => folder !== 'src' || name.endsWith('.test.ts'))
      .map((name) => withoutIndent(readFileSync(join(root, folder, name), 'utf8'))),
  )
  .join('\n')

function withoutIndent(text: string): string {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .join('\n')
}

/** Returns the code blocks of a page that are marked `ts`, in the README and the first pages also `java` and `go`. */
function snippetsOf(page: string): string[] {
  const text = readFileSync(join(root, page), 'utf8')
  const fences = /^(README|docs\/start\/)/.test(page)
    ? /^```(?:ts|java|go)\n(.*?)^```$/gms
    : /^```ts\n(.*?)^```$/gms
  return [...text.matchAll(fences)].map(([, snippet]) => snippet ?? '')
}

const pages = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).filter(
  (name) => name.endsWith('.md') && !name.startsWith('api'),
)

describe('the code in README.md and docs/', () => {
  for (const page of ['README.md', ...pages.map((name) => `docs/${name}`)]) {
    const snippets = snippetsOf(page)
    if (snippets.length === 0) continue
    it(`is part of an example or a test: ${page}`, () => {
      const missing = snippets.filter((snippet) => !runCode.includes(withoutIndent(snippet)))
      assert.deepEqual(missing, [])
    })
  }

  it('is the same in the Chinese README', () => {
    const blocksOf = (page: string): string[] =>
      readFileSync(join(root, page), 'utf8').match(/^```.*?^```$/gms) ?? []
    assert.ok(blocksOf('README.md').length > 0)
    assert.deepEqual(blocksOf('README.zh-CN.md'), blocksOf('README.md'))
  })
})

describe('the checks of ternmq/client in test/interop/README.md', () => {
  it('exist in the interop suite', () => {
    const folder = join(root, 'test/interop')
    const suite = ['runner/suites.mjs', ...readdirSync(join(folder, 'node')).map((name) => `node/${name}`)]
      .map((name) => readFileSync(join(folder, name), 'utf8'))
      .join('\n')
    const [, table = ''] = readFileSync(join(folder, 'README.md'), 'utf8').split('| checks |\n')
    const [rows = ''] = table.split('\n\n')
    const names = [...rows.matchAll(/\| ([^|]+) \|$/gm)]
      .flatMap(([, cell = '']) => cell.split(', '))
      .map((word) => /`([\w-]+)`/.exec(word)?.[1] ?? '')
      .filter((name) => name !== '')
    assert.ok(names.length > 25, `${names.length} checks`)
    const isThere = (name: string): boolean =>
      [`async ${name}()`, `async '${name}'()`, `name: '${name}'`].some((text) => suite.includes(text))
    assert.deepEqual(
      names.filter((name) => !isThere(name)),
      [],
    )
  })
})

describe('the settings in docs/clients/connectors.md', () => {
  it('are those with which test/connectors runs', () => {
    const folder = join(root, 'test/connectors')
    const used = readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.(properties|yml|xml|java|mjs)$/.test(name))
      .map((name) => withoutIndent(readFileSync(join(folder, name), 'utf8')))
      .join('\n')
    const page = readFileSync(join(root, 'docs/clients/connectors.md'), 'utf8')
    const blocks = [...page.matchAll(/^```(?:properties|yaml|xml|java|sql)\n(.*?)^```$/gms)]
    assert.ok(blocks.length > 0)
    assert.deepEqual(
      blocks.map(([, block = '']) => block).filter((block) => !used.includes(withoutIndent(block))),
      [],
    )
  })
})
