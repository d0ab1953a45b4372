import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../../../base/steps.ts'
import type { ConsumerData } from '../../../protocol/body/heartbeat-data.ts'
import { sqlSubscription, tagSubscription } from '../../../protocol/model/subscription-data.ts'
import { parseTagExpression } from '../../../protocol/model/tag-expression.ts'
import { silentChannel } from '../../test-kit/broker-fixture.ts'
import { type Client, ConsumerGroup } from './consumer-group.ts'
import { ContradictionWatch } from './contradiction-watch.ts'
import { declarationOf } from './contradictions.ts'

function data(filters: Record<string, string>, more: Partial<ConsumerData> = {}): ConsumerData {
  return {
    groupName: 'g',
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
    unitMode: false,
    subscriptionDataSet: Object.entries(filters).map(([topic, filter]) =>
      tagSubscription(topic, parseTagExpression(filter), 1n),
    ),
    ...more,
  }
}

function client(connectionId: number, more: Partial<Client> = {}): Client {
  const address = `10.0.0.${connectionId}:1`
  return {
    clientId: `c${connectionId}`,
    connectionId,
    address,
    language: 0,
    version: 1,
    channel: silentChannel,
    ...more,
  }
}

function groupOf(...members: ConsumerData[]): ConsumerGroup {
  const group = new ConsumerGroup(data({}))
  for (const [index, member] of members.entries())
    group.heartbeat(client(index + 1), runToEnd(declarationOf(member)), 0)
  return group
}

const kinds = (group: ConsumerGroup, nowMs = 0) => group.contradictions(nowMs).map(({ kind }) => kind)

describe('members that contradict each other', () => {
  it('compares filters with thousands of tags, in any order', () => {
    const tags = Array.from({ length: 3000 }, (_, index) => `tag${index}`)
    const of = (list: string[]) => data({ t: list.join('||') })
    assert.deepEqual(kinds(groupOf(of(tags), of([...tags.toReversed(), 'tag7']))), [])
    assert.deepEqual(kinds(groupOf(of(tags), of(tags.with(2000, 'other')))), ['filter'])
  })

  it('names both members and the difference', () => {
    assert.deepEqual(
      groupOf(data({ t: 'A' }), data({ t: 'A' }), data({ t: 'B', u: '*' })).contradictions(0),
      [
        { kind: 'topics', text: 'c1 at 10.0.0.1:1 does not subscribe to u, but c3 at 10.0.0.3:1 does' },
        { kind: 'filter', text: 'c1 at 10.0.0.1:1 filters t by "A", but c3 at 10.0.0.3:1 filters it by "B"' },
      ],
    )
  })

  for (const [kind, other] of [
    ['topics', data({ u: '*' })],
    ['filter', data({}, { subscriptionDataSet: [sqlSubscription('t', '*', 1n)] })],
    ['model', data({ t: '*' }, { messageModel: 'BROADCASTING' })],
    ['type', data({ t: '*' }, { consumeType: 'CONSUME_POP' })],
    ['start', data({ t: '*' }, { consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET' })],
  ] as const)
    it(`finds another ${kind}, until that member has left`, () => {
      const group = groupOf(data({ t: '*' }), other)
      assert.deepEqual(kinds(group), [kind])
      group.remove(2)
      assert.deepEqual(kinds(group), [])
    })

  it('accepts tags in another order, retry topics, and members without topics so far', () => {
    const group = groupOf(data({}), data({ t: 'A||B', '%RETRY%g': '*' }), data({ t: ' B || A || A' }))
    assert.deepEqual(kinds(group), [])
  })

  it('remembers the filters of a member whose heartbeats leave them out', () => {
    const group = groupOf(data({ t: 'A' }), data({ t: 'B' }))
    const unchanged = runToEnd(declarationOf(data({}), group.declarationOf(2)?.filters))
    group.heartbeat(client(2), unchanged, 30_000)
    assert.deepEqual(kinds(group), ['filter'])
  })

  it('finds a shared client id, but not in the dead connection of a client that has reconnected', () => {
    const group = groupOf(data({ t: '*' }))
    group.heartbeat(client(2, { clientId: 'c1' }), runToEnd(declarationOf(data({ t: '*' }))), 30_000)
    assert.deepEqual(kinds(group, 30_000), ['clientId'])
    assert.deepEqual(kinds(group, 60_000), [])
  })

  it('counts a client once that reaches the leader of a Raft group through all members', () => {
    const group = new ConsumerGroup(data({}), true)
    for (const id of [1, 2, 3])
      group.heartbeat(
        client(id, { clientId: 'c', isRelayed: id > 1 }),
        runToEnd(declarationOf(data({ t: '*' }))),
        0,
      )
    assert.deepEqual([kinds(group), group.clients.length], [[], 1])
    group.heartbeat(client(4, { clientId: 'c' }), runToEnd(declarationOf(data({ t: '*' }))), 0)
    assert.deepEqual([kinds(group), group.clients.length], [['clientId'], 2])
  })

  it('logs them once after a minute, and not during a short roll-out', async () => {
    const clock = new VirtualClock(0)
    const lines: string[] = []
    const add = (_: object, text: string) => void lines.push(text)
    const watch = new ContradictionWatch(clock, { debug: add, info: add, warn: add, error: add })
    const group = groupOf(data({ t: 'A' }), data({ t: 'B' }))
    const pass = async (seconds: number) => {
      for (let at = 0; at < seconds; at += 10) {
        watch.check([group])
        await clock.advance(10_000)
      }
    }
    await pass(60)
    group.heartbeat(client(1), runToEnd(declarationOf(data({ t: 'B' }))), 0)
    await pass(100)
    assert.equal(lines.length, 0)
    group.heartbeat(client(1), runToEnd(declarationOf(data({ t: 'C' }))), 0)
    await pass(600)
    assert.equal(lines.length, 1)
    assert.match(String(lines[0]), /group g contradict each other: c1 .* "C", but c2 .* "B"\. .*same filter/)
    group.remove(1)
    await pass(20)
    assert.deepEqual(lines.slice(1), ['the members of group g agree again'])
  })
})
