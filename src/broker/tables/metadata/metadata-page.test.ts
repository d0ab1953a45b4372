import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { encodeDataVersion } from '../../../protocol/model/data-version.ts'
import { type PageRequest, TablePages } from './metadata-page.ts'

const version = { counter: 3, stateVersion: 0, timestamp: 17 }
const text = encodeDataVersion(version).toString()

function tableOf(names: string[]) {
  const clock = new VirtualClock(0)
  const table = {
    dataVersion: version,
    count: names.length,
    readCount: 0,
    configs: () => {
      table.readCount++
      return [...names]
    },
  }
  const pages = new TablePages(table, (name: string) => name, clock)
  const page = async (request: PageRequest) => {
    const [{ entries }] = await Promise.all([pages.page(request), clock.settle()])
    return entries
  }
  return { table, page }
}

describe('TablePages', () => {
  it('returns one page after the other, sorted by name', async () => {
    const { page } = tableOf([...'dbacfe'])
    assert.deepEqual(await page({ seq: 0, countMax: 4, dataVersion: '' }), [...'abcd'])
    assert.deepEqual(await page({ seq: 4, countMax: 4, dataVersion: text }), [...'ef'])
    assert.deepEqual(await page({ seq: 6, countMax: 4, dataVersion: text }), [])
  })

  it('leaves no last page with one entry, which slaves of RocketMQ would miss', async () => {
    const { page } = tableOf([...'dbacfe'])
    assert.equal((await page({ seq: 0, countMax: 5, dataVersion: '' })).length, 6)
    assert.equal((await page({ seq: 3, countMax: 2, dataVersion: text })).length, 3)
  })

  it('begins again if the table has changed', async () => {
    const names = [...'dbacfe']
    const { page, table } = tableOf(names)
    await page({ seq: 0, countMax: 2, dataVersion: '' })
    names[0] = 'aa'
    table.dataVersion = { ...version, counter: 4 }
    assert.deepEqual(await page({ seq: 2, countMax: 2, dataVersion: text }), ['a', 'aa'])
  })

  it('returns at least one entry and at most 2000, and sorts once for all pages', async () => {
    const names = Array.from({ length: 5001 }, (_, index) => `t${(index * 7919) % 5001}`)
    const { page, table } = tableOf(names)
    assert.equal((await page({ seq: 0, countMax: 0, dataVersion: '' })).length, 1)
    const found: string[] = []
    for (const seq of [-5, 2000, 4000])
      found.push(...(await page({ seq, countMax: 2_147_483_647, dataVersion: text })))
    assert.deepEqual(found, names.toSorted())
    assert.equal(table.readCount, 1)
  })

  it('refuses an invalid version', async () => {
    const { page } = tableOf(['a'])
    await assert.rejects(page({ seq: 0, countMax: 1, dataVersion: '{"counter":"x"}' }), { kind: 'badBody' })
  })
})
