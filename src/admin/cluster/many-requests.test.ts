import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClientError } from '../../client/client-error.ts'
import { mapConcurrently, putInParts, splitIntoRequests } from './many-requests.ts'

const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index)

async function steps(count: number): Promise<void> {
  for (let step = 0; step < count; step++) await undefined
}

describe('mapTogether', () => {
  it('begins calls in order, keeps to its limit, and returns the results in order', async () => {
    const begun: number[] = []
    let [running, most] = [0, 0]
    const call = async (item: number): Promise<number> => {
      begun.push(item)
      most = Math.max(most, ++running)
      await steps((item * 7) % 11)
      running--
      return item
    }
    assert.deepEqual(await mapConcurrently(numbers(50), call, 4), numbers(50))
    assert.deepEqual([begun, most], [numbers(50), 4])
  })

  it('begins nothing after a failure, waits for the running calls, and throws for the first item', async () => {
    const ended: number[] = []
    const call = async (item: number): Promise<void> => {
      await steps(item === 2 ? 0 : 20)
      ended.push(item)
      if (item > 0) throw new Error(`item ${item}`)
    }
    await assert.rejects(mapConcurrently(numbers(50), call, 3), /item 1/)
    assert.deepEqual(ended, [2, 0, 1])
  })
})

describe('a list in parts', () => {
  it('has each entry once, in parts of less than 1 MiB', () => {
    const parts = splitIntoRequests(numbers(601), (part) => Buffer.allocUnsafe(part.length * 10_000))
    assert.deepEqual(parts.flat(), numbers(601))
    assert.ok(parts.every(({ length }) => length * 10_000 < 2 ** 20))
  })

  it('says how many entries were accepted before a refusal', async () => {
    const put = async (part: readonly number[]): Promise<void> => {
      if (part.includes(600)) throw new ClientError('refused', 'no')
    }
    const putting = putInParts(numbers(601), () => Buffer.alloc(0), put)
    await assert.rejects(putting, /no\. The broker has accepted the first 500 of 601 entries/)
  })
})
