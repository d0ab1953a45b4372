import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { GroupEntry } from '../../protocol/catalogue/groups.ts'
import { PLACED_GROUPS_MAX, rankedGroups } from './placement.ts'

const ACTIVE: GroupEntry = { state: 'active', isRaft: false, takesTopics: true, members: [] }

describe('rankedGroups', () => {
  it('leaves out the groups that take no queues', () => {
    const groups: Record<string, GroupEntry> = {
      a: { ...ACTIVE, takesTopics: false },
      b: { ...ACTIVE, state: 'draining' },
      c: { ...ACTIVE, state: 'drained' },
      d: ACTIVE,
    }
    assert.deepEqual(rankedGroups('orders', Object.entries(groups)), ['d'])
  })

  it('loads groups evenly, also with similar names', () => {
    const groups = Array.from({ length: 40 }, (_, index) => [`broker-a-${index}`, ACTIVE] as const)
    const counts = new Map(groups.map(([name]): [string, number] => [name, 0]))
    for (let index = 0; index < 5000; index++)
      for (const group of rankedGroups(`topic-${index}`, groups).slice(0, PLACED_GROUPS_MAX))
        counts.set(group, (counts.get(group) ?? 0) + 1)
    for (const [group, count] of counts) assert.ok(Math.abs(count - 1000) <= 100, `${group} has ${count}`)
  })
})
