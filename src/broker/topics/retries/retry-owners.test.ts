import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RELEASE, ROCKETMQ_RELEASE } from '../../../base/release.ts'
import { runToEnd } from '../../../base/steps.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { type TestHeld, TestPops, waiterOf } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { decodeMessages } from '../../../protocol/message/message-codec.ts'
import { parseWholePopHandle } from '../../../protocol/message/pop-handle.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import { ONE_QUEUE } from '../../../protocol/model/topic-config.ts'
import { GroupReports } from '../../admin/reports/group-reports.ts'
import { markNameOf } from '../../tables/metadata/deletion-marks.ts'
import { TEST_POP_SETTINGS } from '../../test-kit/broker-fixture.ts'
import { isHiddenCopy } from './copy-filter.ts'
import { scanCheckedRecord } from './retry-record.ts'

const SHARED = '%RETRY%a_b_c'
const STORE = { commitLogFileBytes: 1024 * 1024 }
const INVISIBLE_MS = 1000

/** The three owners of one name: `a` pops `b_c`, `a_b` pops `c`, and `a_b_c` pulls `d`. */
class Teams {
  test: ModuleFixture

  constructor(t: TestContext, pop = TEST_POP_SETTINGS) {
    this.test = ModuleFixture.open({ store: STORE, settings: { pop } })
    t.after(() => this.test.close())
    for (const topic of ['b_c', 'c', 'd']) this.test.topic(topic, 1)
  }

  get a(): TestPops {
    return new TestPops(this.test, { group: 'a', topic: 'b_c', invisibleMs: INVISIBLE_MS })
  }

  get ab(): TestPops {
    return new TestPops(this.test, { group: 'a_b', topic: 'c', invisibleMs: INVISIBLE_MS })
  }

  async restart(): Promise<void> {
    await this.test.close()
    this.test = ModuleFixture.open({ store: STORE, host: this.test.host })
  }

  expire(): Promise<void> {
    return this.test.clock.advance(INVISIBLE_MS + 200)
  }

  settled<Result>(work: Promise<Result>): Promise<Result> {
    return this.test.clock.advanceUntilSettled(work, 1000)
  }

  /** Sends a message that names another owner, and lets its pop expire. */
  async fail(pops: TestPops, body: string): Promise<void> {
    await this.test.send({ topic: pops.request.topic, body, properties: { TERN_RETRY_GROUP: 'a_b_c' } })
    await pops.pop()
    await this.expire()
  }

  sendBack(physicalOffset: number): Promise<string> {
    const request = { group: 'a_b_c', delayLevel: 1, reconsumeTimesMax: undefined, isUnitMode: false }
    return this.settled(
      this.test.broker.feature(rocketmqModel).retry.sendBack({ ...request, physicalOffset }),
    )
  }

  async pulled(group = 'a_b_c'): Promise<string[]> {
    const { reader } = this.test.broker.store
    while (this.test.pull(group, SHARED, 0, 0) === 0 && reader.status === 'loading') await reader.load()
    const bytes = Buffer.alloc(reader.slices.bytes)
    reader.slices.copyTo(bytes, 0)
    return decodeMessages(bytes).map(({ body }) => body.toString())
  }

  /** Stores a retry as older programs do. @param isLinked as TernMQ's redeliveries are */
  async storeOld(at: number, set: Record<string, string>, isLinked = false): Promise<number> {
    const { copier, store, topics } = this.test.broker
    const record = scanCheckedRecord(Buffer.from(store.recordAt(at) ?? []))
    assert.ok(record)
    const changes = {
      ...{ topic: topics.ensure(SHARED, ONE_QUEUE).queues, queueId: 0, set: new Map(Object.entries(set)) },
      ...{ preparedTransactionOffset: isLinked ? at + 1 : 0, reconsumeTimes: set.COPIED_FROM ? 0 : 1 },
    }
    const offset = copier.copy(record, changes, undefined, 0)
    await this.test.clock.settle()
    return offset
  }

  /** Sends a message that the group has passed. */
  async passed(group: string, topic: string, body: string): Promise<number> {
    const at = await this.test.send({ topic, body })
    const { groups, offsets, queries } = this.test.broker
    groups.getOrCreate(group)
    offsets.of(group, topic).commit(0, queries.max({ topic, queueId: 0 }))
    return at
  }
}

const POPPED = { '1ST_POP_TIME': '1' }

describe('owners of one retry topic', () => {
  for (const replica of [RELEASE, { ...RELEASE, level: 3 }, ROCKETMQ_RELEASE])
    for (const order of [['a', 'ab'] as const, ['ab', 'a'] as const])
      it(`get only their own retries at level ${replica.level}, if ${order[0]} is first`, async (t) => {
        const teams = new Teams(t)
        const { features } = teams.test.broker.store
        features.admit(replica)
        await teams.fail(teams[order[0]], order[0])
        assert.deepEqual(features.state.used, [])
        await teams.fail(teams[order[1]], order[1])
        await teams.sendBack(await teams.test.send({ topic: 'd', body: 'back' }))
        await teams.test.send({ topic: SHARED, body: 'sent', properties: { TERN_RETRY_GROUP: 'a' } })
        assert.deepEqual(features.state.used, replica === RELEASE ? ['separate-retries'] : [])
        for (let round = 0; round < 2; round++) {
          assert.equal(
            (
              await teams.test.broker
                .feature(rocketmqModel)
                .pops.peek(teams.ab.request, waiterOf(1, []).permit)
            ).count,
            1,
          )
          assert.deepEqual([await teams.a.bodies(), await teams.ab.bodies()], [['a'], ['ab']])
          await teams.restart()
          await teams.expire()
        }
        assert.deepEqual(await teams.pulled(), ['sent', 'back'])
      })

  it('get the retries of older programs, and all get one that cannot be traced', async (t) => {
    const teams = new Teams(t)
    const once = await teams.storeOld(await teams.passed('a', 'b_c', 'linked'), POPPED, true)
    await teams.storeOld(once, { UNIQ_KEY: 'not in the index' }, true)
    await teams.storeOld(await teams.passed('a_b', 'c', 'by key'), POPPED)
    await teams.storeOld(await teams.passed('a_b', 'c', 'redriven'), { COPIED_FROM: '1', RETRY_TOPIC: 'c' })
    await teams.storeOld(await teams.passed('a_b_c', 'd', 'delayed'), { ...POPPED, REAL_TOPIC: SHARED })
    await teams.storeOld(await teams.passed('a_b_c', 'd', 'sent'), { RETRY_TOPIC: 'd' })
    await teams.storeOld(await teams.passed('a', 'b_c', 'unknown'), { ...POPPED, UNIQ_KEY: 'expired' })
    await teams.restart()
    assert.deepEqual(await teams.a.bodies(), ['linked', 'linked', 'unknown'])
    assert.deepEqual(await teams.ab.bodies(), ['by key', 'redriven', 'unknown'])
    assert.deepEqual(await teams.pulled(), ['delayed', 'sent', 'unknown'])
    assert.equal((await teams.pulled('tool')).length, 7)
    assert.deepEqual(teams.test.broker.retryOwners.untraceable, { count: 1, topic: SHARED })
  })

  it('do not get the old retries of pulls that a delay level has delivered', async (t) => {
    const teams = new Teams(t)
    const { copier, retryOwners, store } = teams.test.broker
    teams.test.topic(SHARED, 1)
    await teams.ab.pop()
    const delayed = { DELAY: '1', REAL_TOPIC: SHARED, REAL_QID: '0', RETRY_TOPIC: 'd' }
    // a producer has forwarded a retry with its properties
    await teams.storeOld(await teams.passed('a', 'b_c', 'forwarded'), { ...POPPED, REAL_TOPIC: SHARED }, true)
    for (const [body, more] of Object.entries({ pulled: {}, 'popped before': POPPED })) {
      const record = scanCheckedRecord(
        Buffer.from(store.recordAt(await teams.passed('a_b_c', 'd', body)) ?? []),
      )
      assert.ok(record)
      const set = new Map(Object.entries({ ...delayed, ...more }))
      copier.copy(record, { topic: store.topic(SystemTopic.SCHEDULE), queueId: 0, set }, undefined, 0)
    }
    await teams.expire()
    assert.deepEqual(await teams.pulled(), ['pulled', 'popped before'])
    assert.deepEqual([await teams.a.bodies(), await teams.ab.bodies()], [['forwarded'], []])
    assert.equal(retryOwners.untraceable, undefined)
  })

  it('get the copies that tools send to their own group', async (t) => {
    const teams = new Teams(t)
    teams.test.broker.store.features.admit(ROCKETMQ_RELEASE)
    teams.test.topic('%RETRY%a', 1)
    await teams.a.pop()
    const properties = { ...POPPED, COPIED_FROM: '1', RETRY_TOPIC: 'b_c' }
    await teams.test.send({ topic: '%RETRY%a', body: 'copy', properties })
    assert.deepEqual(
      [await teams.ab.bodies(), await teams.pulled(), await teams.a.bodies()],
      [[], [], ['copy']],
    )
  })

  it('do not get the copy of another group that has no room for its name', async (t) => {
    const teams = new Teams(t)
    teams.test.topic(SHARED, 1)
    await teams.a.pop()
    const outcomes = new Set<string>()
    for (let bytes = 32_620; bytes < 32_720; bytes += 10) {
      const properties = { COPIED_FROM: '1', RETRY_TOPIC: 'b_c', own: 'x'.repeat(bytes) }
      const [outcome] = await Promise.allSettled([teams.test.send({ topic: SHARED, properties })])
      outcomes.add(outcome.status)
    }
    assert.equal(outcomes.size, 2)
    assert.deepEqual(await teams.a.bodies(), [])
  })

  it('cannot look up an old retry of another group, before or after its trace', async (t) => {
    const teams = new Teams(t)
    const { retryOwners, store } = teams.test.broker
    await teams.passed('a_b_c', 'd', 'read')
    const at = await teams.storeOld(await teams.passed('a', 'b_c', 'old'), POPPED, true)
    const isHiddenFrom = (...groups: string[]): boolean => {
      const rights = {
        hasDeny: false,
        isDenied: () => false,
        hasGroup: (group: string) => groups.includes(group),
      }
      const permit = { consumeRefusal: () => undefined, chargeRead() {}, copyRights: () => rights }
      return isHiddenCopy(retryOwners, permit, Buffer.from(store.recordAt(at) ?? []))
    }
    assert.deepEqual([isHiddenFrom('a_b_c'), isHiddenFrom('a', 'a_b', 'a_b_c')], [true, false])
    await teams.a.pop()
    assert.deepEqual([isHiddenFrom('a_b_c'), isHiddenFrom('a')], [true, false])
  })

  it('have only their own retries as lag', async (t) => {
    const teams = new Teams(t)
    teams.test.broker.store.features.admit(ROCKETMQ_RELEASE)
    const lags = async (): Promise<Record<string, unknown>> => {
      const found: Record<string, unknown> = {}
      for await (const { group, topics } of GroupReports.of(teams.test.broker).each(() => true)) {
        const backlog = topics.find(({ topic }) => topic === SHARED)
        if (backlog) found[group] = [backlog.lag, (backlog.ageMs ?? 0) >= 5000]
      }
      return found
    }
    await teams.passed('a_b_c', 'd', 'read')
    await teams.fail(teams.a, 'a')
    await teams.test.clock.advance(5000)
    assert.deepEqual(await teams.settled(lags()), { a: [1, true], a_b_c: [0, false] })
    for (const body of ['first', 'second']) await teams.test.send({ topic: SHARED, body })
    assert.deepEqual(await teams.settled(lags()), { a: [1, true], a_b_c: [2, false] })
    teams.test.broker.offsets.of('a_b_c', SHARED).commit(0, 2)
    assert.deepEqual(await teams.settled(lags()), { a: [1, true], a_b_c: [1, false] })
  })

  it('do not get the old retries of a group that is gone', async (t) => {
    const teams = new Teams(t)
    await teams.storeOld(await teams.test.send({ topic: 'b_c' }), POPPED, true)
    assert.deepEqual(await teams.ab.bodies(), [])
  })

  it('do not get the retries of a group that pops from their retry topic', async (t) => {
    const teams = new Teams(t)
    await teams.fail(teams.a, 'a')
    await teams.a.pop({ group: 'tool', topic: SHARED })
    await teams.expire()
    assert.deepEqual(await teams.a.bodies({ group: 'tool', topic: SHARED }), ['a'])
    assert.deepEqual(await teams.a.bodies(), ['a'])
  })

  it('count and drop only their own, also over a restart', async (t) => {
    const teams = new Teams(t)
    const { store } = teams.test.broker
    const { pops } = teams.test.broker.feature(rocketmqModel)
    store.features.admit(ROCKETMQ_RELEASE)
    await teams.fail(teams.ab, 'ab')
    await teams.sendBack(await teams.passed('a_b_c', 'd', 'back'))
    await teams.test.send({ topic: 'b_c' })
    await teams.fail(teams.a, 'a')
    await teams.a.pop({ countMax: 1 })
    const owner = { group: 'a', topic: 'b_c' }
    const counts = []
    for (const scope of [owner, { group: 'a_b' }, { topic: 'd' }, { group: 'a_b_c', topic: 'c' }]) {
      const { held, retries } = await teams.settled(pops.retries.count(scope))
      counts.push(`${retries} + ${held}`)
    }
    assert.deepEqual(counts, ['1 + 1', '1 + 0', '1 + 0', '0 + 0'])
    assert.equal(pops.retries.isNeededByOthers(SHARED, { group: 'a_b_c' }), true)
    // keeps the check point of the dropped message in the revive log
    await teams.ab.pop()
    store.deletions.delete(markNameOf('a', 'b_c'))
    pops.retries.drop(owner)
    await teams.restart()
    await teams.expire()
    assert.deepEqual([await teams.a.bodies(), await teams.ab.bodies()], [[], ['ab']])
  })
})

describe('a pair that has left a contested name', () => {
  /** Pops offset 0 of the old and of the new retry topic at once. */
  async function popBoth(teams: Teams, isOrdered = false): Promise<{ old: TestHeld; moved: TestHeld }> {
    teams.test.broker.groups.getOrCreate('a_b_c')
    await teams.fail(teams.a, 'moved')
    await teams.storeOld(await teams.passed('a', 'b_c', 'old'), POPPED, true)
    const [old, moved] = (await teams.a.pop({ isOrdered })) ?? []
    assert.ok(old?.body === 'old' && moved?.body === 'moved')
    assert.deepEqual([moved.topic, moved.queueOffset], [SHARED, old.queueOffset])
    assert.equal(moved.message.queueId, moved.queueId)
    return { old, moved }
  }

  for (const isOrdered of [false, true])
    for (const [acked, left] of [['old', 'moved'] as const, ['moved', 'old'] as const])
      it(`acknowledges only the ${acked} retry (ordered: ${isOrdered})`, async (t) => {
        const teams = new Teams(t)
        const held = (await popBoth(teams, isOrdered))[acked]
        const { origin, queueId } = parseWholePopHandle(held.message.properties.get('POP_CK') ?? '')
        assert.deepEqual([origin, queueId], ['1', held.queueId])
        const changed = await teams.a.change(held, 500)
        assert.ok(changed)
        await teams.restart()
        for (let count = 0; count < 2; count++) assert.equal(await teams.a.ack(changed), true)
        await teams.expire()
        assert.deepEqual(await teams.a.bodies({ isOrdered }), [left])
      })

  it('shows the old name as the actual topic, and accepts it in a batch', async (t) => {
    const teams = new Teams(t, { ...TEST_POP_SETTINGS, popResponseReturnActualRetryTopic: true })
    const { moved } = await popBoth(teams)
    assert.equal(moved.message.topic, SHARED)
    const ack = { consumerGroup: 'a', topic: 'b_c', origin: '1', startOffset: 0, offsetDiffs: [0] }
    runToEnd(
      teams.test.broker
        .feature(rocketmqModel)
        .pops.acks.ackingAll([{ ...moved, ...ack, invisibleMs: 0 }], () => undefined),
    )
    await teams.expire()
    assert.deepEqual(await teams.a.bodies(), ['old'])
  })

  it('moves the right retry to the dead letters [sweep]', async (t) => {
    const teams = new Teams(t)
    await teams.settled(
      teams.test.broker.feature(rocketmqModel).pops.deadLetters.move((await popBoth(teams)).moved),
    )
    assert.deepEqual(await teams.test.bodies('%DLQ%a'), ['moved'])
  })

  it('wakes a pop that has waited since before the move', async (t) => {
    const teams = new Teams(t)
    await teams.test.send({ topic: 'b_c' })
    await teams.a.pop()
    const told: string[] = []
    teams.test.broker.feature(rocketmqModel).popRequests.pop(teams.a.request, 10_000, waiterOf(1, told))
    teams.test.broker.groups.getOrCreate('a_b_c')
    await teams.expire()
    assert.deepEqual(told, ['1 messages'])
  })
})
