import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { popOwnerOf } from './pop-owner.ts'

function ownerOf(properties: Record<string, string>, topics: readonly string[] = []): Promise<unknown> {
  const message = { topic: '%RETRY%a_b_c', properties: new Map(Object.entries(properties)) }
  return popOwnerOf(message, async (topic) => topics.includes(topic))
}

describe('the owner of a retry that is restored', () => {
  it('is the group that it names', async () => {
    assert.deepEqual(await ownerOf({ TERN_RETRY_GROUP: 'a' }), { group: 'a', topic: 'b_c' })
    assert.equal(await ownerOf({ TERN_RETRY_GROUP: 'a_b_c' }), undefined)
  })

  it('follows from the existing topics for an old retry of a pop', async () => {
    const popped = { '1ST_POP_TIME': '1' }
    assert.deepEqual(await ownerOf(popped, ['c']), { group: 'a_b', topic: 'c' })
    assert.equal(await ownerOf({}, ['c']), undefined)
    await assert.rejects(ownerOf(popped, ['c', 'b_c']), /may be a or a_b/)
  })
})
