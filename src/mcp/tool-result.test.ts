import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { JsonOnly } from '../admin/verb.ts'
import { boundedResult, RESULT_CHARACTERS_MAX } from './tool-result.ts'
import { type Fields, fieldsOf, shownRow } from './tool-row.ts'

const result = { notes: [], warnings: [], command: 'ternmq dlq list billing' }
const many = <Item>(length: number, itemOf: (index: number) => Item): Item[] =>
  Array.from({ length }, (_, index) => itemOf(index))

/** JSON needs six characters for each of these. */
const LONG = '\u0001'.repeat(1500)

describe('the result of a tool', () => {
  it('cuts texts before it leaves out rows', () => {
    const rows = many(50, (offset) => ({ offset, body: 'x'.repeat(5000) }))
    const shown = boundedResult({ result, rows })
    assert.deepEqual((shown.rows as Fields[]).at(-1), {
      offset: 49,
      isBodyCut: true,
      userData: { body: 'x'.repeat(400) },
    })
    assert.match(String(shown.moreOfBody), /message_at/)
  })

  it('keeps its limit for any message, and passes the number of rows that fit to its hint', () => {
    const propertyMap = Object.fromEntries(many(100, (index) => [`${index}${LONG}`, LONG]))
    const message = { body: LONG, tag: LONG, keys: LONG, propertyMap }
    const head = (rowCount: number): Fields => ({ rowCount })
    const list = boundedResult({ result, rows: many(5, () => message), head })
    assert.equal(list.rowCount, (list.rows as Fields[]).length)
    const record = { ...message, propertyMap: new JsonOnly(propertyMap) }
    const one = boundedResult({ result: { ...result, record }, rows: undefined })
    for (const shown of [list, one]) assert.ok(JSON.stringify(shown).length <= RESULT_CHARACTERS_MAX)
  })

  it('has each time once, with its zone', () => {
    const storedIso = new JsonOnly('2026-11-26T18:00:00.000+01:00')
    const row = { stored: '2026-11-26 18:00:00.000', storedIso, storedMs: new JsonOnly(1_795_712_400_000) }
    assert.deepEqual(fieldsOf(row), { stored: '2026-11-26T18:00:00.000+01:00' })
  })

  it('has a binary body only as Base64', () => {
    const shown = shownRow({ body: '\ufffd', bodyBase64: '/w==' }, { charactersMax: 100, bodyFrom: 0 })
    assert.deepEqual(shown, { userData: { bodyBase64: '/w==' } })
  })
})
