import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const root = findRoot(dirname(fileURLToPath(import.meta.url)))

function findRoot(from: string): string {
  return existsSync(join(from, 'package.json')) ? from : findRoot(dirname(from))
}

describe('docs/internals/guarantees.md', () => {
  const page = readFileSync(join(root, 'docs/internals/guarantees.md'), 'utf8')
  const rules = [...page.matchAll(/^\| (R\d+): [^|]*\| ([^|]*)\|$/gm)]

  it('names test files that exist', () => {
    const files = rules.flatMap(([, , cell = '']) => cell.trim().split(', ')).filter((file) => file !== '')
    assert.ok(files.length > 20, `${files.length} files`)
    assert.deepEqual(
      files.filter((file) => !existsSync(join(root, file))),
      [],
    )
  })

  it('lists each rule that a comment of the code refers to [sweep]', () => {
    const listed = new Set(rules.map(([, rule = '']) => rule))
    const cited = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .flatMap((name) => [...readFileSync(join(root, 'src', name), 'utf8').matchAll(/\((R\d+)\)/g)])
      .map(([, rule = '']) => rule)
    assert.deepEqual(
      [...new Set(cited)].filter((rule) => !listed.has(rule)),
      [],
    )
  })
})
