import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readJson } from './json-input.ts'

describe('readJson', () => {
  it('names the line of a comma before a bracket, in each encoding', () => {
    for (const encoding of ['utf8', 'utf16le'] as const) {
      const content = Buffer.from('\ufeff{\r\n"queues": [\r\n{},\r\n]}', encoding)
      assert.throws(() => readJson({ path: 'all.json', content, kind: 'badSetting' }), {
        kind: 'badSetting',
        message: 'all.json:3:3: invalid JSON: remove the comma before the closing bracket',
      })
    }
  })
})
