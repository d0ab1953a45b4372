import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ComparedQueue, differencesOf } from './compare-queues.ts'

type Table = Record<string, unknown>

function queue(policy: Table, table: Table = {}, type = 'quorum'): ComparedQueue {
  return { vhost: '/', name: 'q', type, arguments: table, effective_policy_definition: policy }
}

/** `!` marks a failure. */
function compared(source: ComparedQueue, target: ComparedQueue, version = '4.2.5'): string[] {
  const problems = differencesOf([source], [target], version)
  return problems.map(({ isFailure, reason }) => `${reason.split(' ')[0]}${isFailure ? '!' : ''}`)
}

describe('differencesOf', () => {
  it('fails for a lower limit, and warns of a higher one', () => {
    const [low, high] = [queue({ 'max-length': 3, 'max-age': '2h' }), queue({ 'max-age': '1D' })]
    assert.deepEqual(compared(high, low), ['max-length!', 'max-age!'])
    assert.deepEqual(compared(low, high), ['max-length', 'max-age'])
  })

  it('knows the default delivery limit of each version', () => {
    assert.deepEqual(compared(queue({}), queue({})), [])
    assert.deepEqual(compared(queue({}), queue({}), '3.13.7'), ['delivery-limit!'])
    assert.deepEqual(compared(queue({}), queue({ 'delivery-limit': -1 }), '3.13.7'), [])
    assert.deepEqual(compared({ ...queue({}), delivery_limit: 'unlimited' }, queue({})), ['delivery-limit!'])
  })

  it('merges arguments and policies', () => {
    const own = { 'x-delivery-limit': 2, 'x-dead-letter-exchange': 'a' }
    const policy = { 'delivery-limit': -1, 'dead-letter-exchange': 'b' }
    assert.deepEqual(compared(queue({}, own), queue(policy, own)), [])
    const expiring = queue({ expires: 9000, 'delivery-limit': 1 }, { 'x-expires': 5 })
    assert.deepEqual(compared(expiring, expiring), [])
    assert.deepEqual(compared(expiring, expiring, '3.13.7'), ['expires!'])
  })

  it('fails if dead letters or refused messages are lost', () => {
    const careful = queue({ 'dead-letter-exchange': '', overflow: 'reject-publish' })
    assert.deepEqual(compared(careful, queue({})), ['overflow!', 'dead-letter-exchange!'])
    assert.deepEqual(compared(queue({}), careful), ['overflow', 'dead-letter-exchange'])
  })

  it('says which queues it could not compare', () => {
    const [problem] = differencesOf([{ vhost: '/', name: 'q' }], [queue({})], '4.2.5')
    assert.match(problem?.reason ?? '', /not compared.*statistics/)
  })
})
