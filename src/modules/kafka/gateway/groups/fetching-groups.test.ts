import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { FetchingGroups } from './fetching-groups.ts'

const ip = '10.0.0.2'
const connect = (host = ip) => ({ remote: { host }, isClosed: false })

/** Group `gN` has one member for partition 0, and offset N. `steps` counts reads of offsets and of assignments. */
function stageOf(t: TestContext, count: number, clientIdOf: (index: number) => string = () => 'rdkafka') {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  const [topic, { offsets }, steps] = [test.topic('orders'), test.broker, { count: 0 }]
  class Counted extends Set<number> {
    override has(partition: number): boolean {
      steps.count++
      return super.has(partition)
    }
  }
  const groups = new FetchingGroups({
    find: (group, name) => {
      steps.count++
      return offsets.find(group, name)
    },
  })
  const members = Array.from({ length: count }, (_, index) => {
    const [group, clientId, own] = [`g${index}`, clientIdOf(index), connect()]
    offsets.of(group, 'orders').commit(0, index)
    const member = {
      ...{ group, own },
      assign: (): void =>
        groups.assigned(member, { group, clientId, ip, partitions: new Map([['orders', new Counted([0])]]) }),
      fetch: (fetchOffset = index, connection = own, partition = 0) =>
        groups.find({ clientId, connection }, topic, { partition, fetchOffset })?.group,
    }
    member.assign()
    return member
  })
  return { groups, members, steps }
}

describe('FetchingGroups', () => {
  for (const [kind, clientIdOf] of [
    ['equal', () => 'rdkafka'],
    ['distinct', String],
  ] as const)
    it(`takes a few steps per fetch with 1,000 groups and ${kind} client ids, while one group rebalances`, (t) => {
      const { members, steps } = stageOf(t, 1000, clientIdOf)
      for (const offset of [undefined, 5])
        for (const { fetch, group } of members) {
          members[0]?.assign()
          assert.equal(fetch(offset), group)
          assert.equal(fetch(0, connect(), 1), undefined)
        }
      assert.ok(steps.count <= 10 * members.length, `${steps.count} steps`)
    })

  it('gives a member to another connection when its own closes, and to none when it has left', (t) => {
    const { groups, members } = stageOf(t, 2)
    const [first, second] = members
    assert.ok(first && second)
    assert.deepEqual([second.fetch(77), first.fetch(77)], ['g1', 'g0'])
    groups.connectionClosed(second.own)
    assert.equal(second.fetch(0, connect('10.0.0.3')), undefined)
    assert.equal(second.fetch(0, connect()), 'g1')
    groups.left(second)
    assert.equal(first.fetch(0, connect()), 'g0', 'a second connection does not escape the quota')
    groups.left(first)
    assert.equal(first.fetch(), undefined)
  })
})
