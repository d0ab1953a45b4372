import assert from 'node:assert/strict'
import { it } from 'node:test'
import { jsonObject } from './json-body.ts'

const read = (value: string): unknown => jsonObject(Buffer.from(`{"a\\\\":${value}}`))

it('a JSON body has limits of depth and values, which do not apply within strings', () => {
  const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth)
  assert.ok(read(nested(31)))
  assert.throws(() => read(nested(32)), /32 levels/)
  assert.throws(() => read(`[${'0,'.repeat(200_000)}0]`), /200000 values/)
  assert.ok(read(JSON.stringify('"[,'.repeat(200_000))))
})
