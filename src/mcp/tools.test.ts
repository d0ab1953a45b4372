import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { apiVerbs } from '../server/offers.ts'
import { toolsOf } from './tools.ts'

const all = toolsOf(apiVerbs, { allowsChanges: true })

describe('the tools', () => {
  it('have each change of the HTTP API, but only with --allow-changes', () => {
    const changes = apiVerbs.filter((offer) => offer.changes)
    const missing = changes.filter((offer) => !all.some((tool) => tool.offer === offer))
    assert.deepEqual(
      missing.map(({ words }) => words),
      [],
    )
    assert.equal(toolsOf(apiVerbs, { allowsChanges: false }).length, all.length - changes.length)
  })

  it('hide no option of a verb behind one of their own, except max', () => {
    const hidden = all.flatMap(({ name, offer, ownOptions }) =>
      Object.keys(ownOptions).flatMap((own) =>
        own !== 'max' && own in offer.options ? `${name} ${own}` : [],
      ),
    )
    assert.deepEqual(hidden, [])
  })

  it('are those of the docs', () => {
    const page = readFileSync(new URL('../../docs/tools/mcp.md', import.meta.url), 'utf8')
    const [table = ''] = /^\| subject .*?\n\n/ms.exec(page) ?? []
    assert.deepEqual(table.match(/(?<=`)\w+(?=`)/g)?.sort(), all.map(({ name }) => name).sort())
  })
})
