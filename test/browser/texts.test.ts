import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'

const FOLDER = 'dashboard/src'
const TABLE = join('text', 'chinese.ts')

const read = (name: string) => readFileSync(join(FOLDER, name), 'utf8')
const sources = readdirSync(FOLDER, { recursive: true, encoding: 'utf8' })
  .filter((name) => /\.tsx?$/.test(name) && name !== TABLE)
  .map(read)
  .join('\n')
const entries = [...read(TABLE).matchAll(/^ {2}(?:'(.+)'|(\w+)):\s+'(.+)',$/gm)].map(
  ([, quoted, word, chinese = '']) => ({
    english: quoted ?? word ?? '',
    chinese,
  }),
)

describe('the texts of the dashboard', () => {
  it('are all in use', () => {
    assert.ok(entries.length > 300)
    assert.deepEqual(
      entries.filter(({ english }) => !sources.includes(`'${english}'`)),
      [],
    )
  })

  it('have the same placeholders in both languages', () => {
    const placeholders = (text: string) => String(text.match(/\{\w+\}/g)?.sort())
    assert.deepEqual(
      entries.filter(({ english, chinese }) => placeholders(english) !== placeholders(chinese)),
      [],
    )
  })

  it('are never written as HTML', () => {
    assert.doesNotMatch(sources, /innerHTML|insertAdjacentHTML/i)
  })
})
