import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { prettyFastJson, writeFastJson } from './fastjson-writer.ts'
import { LazyList, lazyGroups, lazyValues, mapLazily } from './lazy-json.ts'
import { bytesOf, writeInSlices } from './sliced-json.ts'

describe('writeInSlices', () => {
  it('writes the same text as the writers that do not pause', async () => {
    const queues = new Map([[0, 7]])
    const lazy = {
      missing: undefined,
      version: { counter: 1 },
      table: lazyValues(Object.entries({ 'ä"': 1, none: 0, b: 2 }), (count) =>
        count ? { count, queues } : undefined,
      ),
      groups: lazyGroups(
        ['a1', 'b1', 'a2'],
        (word) => word.charAt(0),
        (words) => words,
      ),
      list: new LazyList([{ a: 1 }, { b: [2] }]),
      emptyTable: lazyValues([], String),
      emptyList: new LazyList([]),
    }
    const plain = {
      version: { counter: 1 },
      table: { 'ä"': { count: 1, queues }, b: { count: 2, queues } },
      groups: { a: ['a1', 'a2'], b: ['b1'] },
      list: [{ a: 1 }, { b: [2] }],
      emptyTable: {},
      emptyList: [],
    }
    for (const [isPretty, write] of [
      [true, prettyFastJson],
      [false, writeFastJson],
    ] as const) {
      assert.equal(write(lazy), write(plain))
      const pieces = await writeInSlices(lazy, new VirtualClock(0), { isPretty })
      assert.equal(Buffer.concat(pieces).toString(), write(plain))
    }
  })

  it('converts only a part of the entries in one turn, and none above the limit', async () => {
    const clock = new VirtualClock(0)
    let count = 0
    const list = new LazyList(mapLazily(new Array(20_000), () => `${count++}`.padEnd(20)))
    const written = writeInSlices({ list }, clock, { bytesMax: 200_000 })
    assert(count > 0 && count <= 2048, `${count}`)
    await clock.settle()
    assert(bytesOf(await written) > 200_000)
    assert(count < 15_000, `${count}`)
  })
})
