import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import type { AssignedTopic, Assignor, Subscriber } from './assignor.ts'
import { NO_PARTITIONS, partitionCountOf, withoutPartitions } from './partition-sets.ts'
import { assignRanges } from './range-assignor.ts'
import { assignUniformly } from './uniform-assignor.ts'

type Topics = Map<string, AssignedTopic>

function topicsOf(counts: number[]): Topics {
  return new Map(counts.map((count, at) => [`t${at}`, { name: `t${at}`, id: `t${at}`, count }]))
}

function member(id: string, topics: Iterable<string>, instanceId: string | null = null): Subscriber {
  return { id, declared: { instanceId, topics: [...topics] }, target: NO_PARTITIONS }
}

/** Also checks that each partition goes to one subscriber. */
function assigned(assign: Assignor, before: Subscriber[], topics: Topics): Subscriber[] {
  const targets = assign(before, topics)
  const members = before.map((each, at) => ({ ...each, target: targets[at] ?? assert.fail() }))
  for (const { count, id } of topics.values()) {
    const isWanted = members.some(({ declared }) => declared.topics.includes(id))
    const given = members.flatMap(({ target }) => target.get(id) ?? []).sort((a, b) => a - b)
    assert.deepEqual(given, [...Array(isWanted ? count : 0).keys()])
  }
  for (const { declared, target } of members)
    assert.ok([...target.keys()].every((id) => declared.topics.includes(id)))
  return members
}

function moves(before: Subscriber[], after: Subscriber[]): number {
  return before.reduce(
    (sum, { target }, at) =>
      sum + partitionCountOf(withoutPartitions(target, after[at]?.target ?? NO_PARTITIONS)),
    0,
  )
}

function assertEven(members: Subscriber[], seed: number): void {
  for (const { target } of members)
    for (const other of members)
      if (other.declared.topics.some((id) => target.has(id)))
        assert.ok(partitionCountOf(target) <= partitionCountOf(other.target) + 1, `seed ${seed}`)
}

describe('the uniform assignor', () => {
  it('is even for any subscriptions, and keeps an even result', () => {
    for (let seed = 1; seed <= 60; seed++) {
      const random = new SeededRandom(seed)
      let members: Subscriber[] = []
      for (let step = 0; step < 12; step++) {
        const topics = topicsOf([40, 1, 7, randomBelow(random, 20)])
        const added = member(
          `m${step}`,
          [...topics.keys()].filter(() => randomBelow(random, 2)),
        )
        members = assigned(assignUniformly, [...members.filter(() => randomBelow(random, 10)), added], topics)
        assertEven(members, seed)
        assert.equal(moves(members, assigned(assignUniformly, members, topics)), 0, `seed ${seed}`)
        assigned(assignRanges, members, topics)
      }
    }
  })

  it('moves only the share of a new member, and nothing of the others when one leaves', () => {
    const topics = topicsOf([60, 60, 1])
    let members = assigned(assignUniformly, [member('m', topics.keys())], topics)
    for (let size = 2; size < 30; size++) {
      const more = assigned(assignUniformly, [...members, member(`m${size}`, topics.keys())], topics)
      assert.equal(moves(members, more), Math.floor(121 / size))
      assert.ok(more.every(({ target }) => target.has('t0') && target.has('t1')))
      assert.equal(moves(more.slice(1), assigned(assignUniformly, more.slice(1), topics)), 0)
      members = more
    }
  })
})

describe('the range assignor', () => {
  it('divides equal topics alike, in the order of the instance ids', () => {
    const topics = topicsOf([5, 5])
    const members = [
      member('a', topics.keys()),
      member('b', topics.keys(), 'y'),
      member('c', topics.keys(), 'x'),
    ]
    const ranges = assigned(assignRanges, members, topics).map(({ target }) => [...target.values()].join(' '))
    assert.deepEqual(ranges, ['4 4', '2,3 2,3', '0,1 0,1'])
  })
})
