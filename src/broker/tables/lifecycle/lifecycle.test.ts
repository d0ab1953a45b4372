import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RELEASE } from '../../../base/release.ts'
import { runToEnd } from '../../../base/steps.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops, waiterOf } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import type { Broker } from '../../broker.ts'
import { testHost } from '../../test-kit/broker-fixture.ts'
import { KeyedTable } from '../metadata/keyed-table.ts'
import { jsonEntries } from '../metadata/table-codec.ts'
import type { BrokerFeature } from './broker-feature.ts'

const codec = jsonEntries({ read: () => ({}), write: () => ({}) })

const MEMBER = { isSlave: true, isRaftMember: true, brokerId: 1 }

const ROLES = [
  { name: 'broker without a role', settings: {}, calls: [], hooks: 'opened close' },
  { name: 'master', settings: {}, calls: ['begin'], hooks: 'opened start stop close' },
  { name: 'slave', settings: { isSlave: true }, calls: ['begin'], hooks: 'opened slave close' },
  { name: 'follower', settings: MEMBER, calls: ['follow'], hooks: 'opened follower close' },
  {
    name: 'leader',
    settings: MEMBER,
    calls: ['follow', 'lead'],
    hooks: 'opened follower elected stop close',
  },
] as const

function open({ calls, settings }: (typeof ROLES)[number], create: (broker: Broker) => BrokerFeature) {
  const test = ModuleFixture.make({
    settings: { ...settings, dedupWindowMs: 60_000 },
    features: [{ name: 'test', create }],
  })
  runToEnd(test.broker.lifecycle.openingStore())
  for (const call of calls) {
    if (call === 'lead') test.broker.store.followLog().lead()
    test.broker.lifecycle[call]()
  }
  return test
}

/** Leaves work for each feature that has a timer. */
async function use(test: ModuleFixture): Promise<void> {
  const { policies } = test.broker
  const { popRequests } = test.broker.feature(rocketmqModel)
  test.topic('orders', 1)
  policies.set('orders', new Map([['retention.ms', '3600000']]))
  for (const properties of [
    {},
    { DELAY: '9' },
    { TIMER_DELAY_SEC: '600' },
    { TRAN_MSG: 'true', PGROUP: 'p' },
  ])
    await test.send({ topic: 'orders', properties })
  for (let id = 1; id <= 20; id++) test.consume('large', ['orders'], id)
  // the first pop holds the message, and the second one waits
  for (const id of [21, 22]) popRequests.pop(new TestPops(test).request, 20_000, waiterOf(id, []))
  await test.clock.advance(1)
}

describe('the lifecycle of features', () => {
  for (const role of ROLES) {
    it(`at a ${role.name} is: ${role.hooks}`, async () => {
      const calls: string[] = []
      await open(role, () => ({
        opened: () => calls.push('opened'),
        follow: (kind) => calls.push(kind),
        start: ({ isElected }) => calls.push(isElected ? 'elected' : 'start'),
        stop: () => void calls.push('stop'),
        close: () => calls.push('close'),
      })).close()
      assert.equal(calls.join(' '), role.hooks)
    })

    it(`leaves no timer of a closed ${role.name}`, async () => {
      const test = open(role, ({ scope }) => ({ opened: () => scope.every(1000, () => undefined) }))
      if (role.hooks.includes('stop')) await use(test)
      assert.ok(test.clock.timerCount > 0)
      await test.close()
      await test.clock.settle()
      assert.equal(test.clock.timerCount, 0)
    })
  }

  it('keeps the log that a feature needs', async (t) => {
    const { broker } = open(ROLES[1], () => ({ retainFrom: () => Promise.resolve(300) }))
    t.after(() => broker.close())
    assert.equal(await broker.store.owner.waitingFrom?.(1000, false), 300)
  })

  it('lets a table have entries only at its feature level, which the store then requires', async () => {
    const host = { ...testHost(), release: { ...RELEASE, features: [...RELEASE.features, 'new'] } }
    const tables = [0, 1].map((more) => {
      const requires = { name: 'new', level: RELEASE.level + more }
      return new KeyedTable({
        fileName: `${more}.json`,
        journalKind: `${more}`,
        syncsAtOnce: false,
        codec,
        requires,
      })
    })
    const { broker } = ModuleFixture.open({ host, features: [{ name: 'test', create: () => ({ tables }) }] })
    assert.throws(() => tables[1]?.set('key', {}), { kind: 'notSupported' })
    assert.deepEqual([tables[1]?.isUnused, broker.store.features.state.used], [true, []])
    tables[0]?.set('key', {})
    await broker.close()
    assert.throws(() => ModuleFixture.open({ host: { ...host, release: RELEASE } }), { kind: 'storeTooNew' })
  })

  for (const [fileName, journalKind, message] of [
    ['new.json', 't', /new.json: its journal key "t" belongs to topics.json/],
    ['Topics.json', 'N', /another table has this name/],
    ['new.json', 'z', /journal key must be/],
    ['new.json', 'NN', /journal key must be/],
    ['deletedTopics', 'N', /must have the form/],
  ] as const)
    it(`refuses the table ${fileName} with the key ${journalKind}`, () => {
      const tables = [new KeyedTable({ fileName, journalKind, syncsAtOnce: false, codec })]
      assert.throws(() => open(ROLES[1], () => ({ tables })), { message })
    })
})
