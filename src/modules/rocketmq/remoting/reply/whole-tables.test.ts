import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { LazyList } from '../../../../protocol/json/lazy-json.ts'
import { WholeTableEncoder } from './whole-tables.ts'

const words = { entries: 'topics', advice: 'request pages' }

describe('WholeTable', () => {
  it('encodes twice for many requests, and each sees the changes before it [sweep]', async () => {
    const clock = new VirtualClock(0)
    let [version, count] = [0, 0]
    const table = new WholeTableEncoder(clock, words, () => {
      count++
      return { version, list: new LazyList(new Array(5000).fill(1)) }
    })
    const bodies = [1, 2, 3].map((next) => {
      version = next
      return table.body()
    })
    await clock.settle()
    const versions = (await Promise.all(bodies)).map((body) => JSON.parse(body.toString()).version)
    assert.deepEqual([versions, count], [[1, 3, 3], 2])
  })

  it('gives a large body to one request per turn', async () => {
    const clock = new VirtualClock(0)
    const table = new WholeTableEncoder(clock, words, () => ({ text: 'x'.repeat(300_000) }))
    const countsByTurn: number[] = []
    let count = 0
    const countTurn = (): void => {
      countsByTurn.push(count)
      if (count < 4) clock.endOfTurn(countTurn)
    }
    for (let index = 0; index < 4; index++) void table.body().then(() => count++)
    countTurn()
    await clock.settle()
    assert.deepEqual([...new Set(countsByTurn)], [0, 1, 2, 3, 4])
  })

  it('refuses a table that does not fit into a frame, and responds again when it fits', async () => {
    const clock = new VirtualClock(0)
    let list = new Array<string>(17).fill('x'.repeat(1024 * 1024))
    const table = new WholeTableEncoder(clock, words, () => ({ list: new LazyList(list) }))
    const refused = assert.rejects(table.body(), {
      kind: 'refused',
      message: /the topics .* 16777216 bytes: request pages/,
    })
    await Promise.all([refused, clock.settle()])
    list = []
    assert.equal((await table.body()).toString(), '{"list":[]}')
  })
})
