import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import {
  decodeSubscriptionGroupConfig,
  decodeSubscriptionGroupTable,
  encodeSubscriptionGroupConfig,
  encodeSubscriptionGroupList,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../../../protocol/model/subscription-group-config.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { decodeGroupForbidden } from '../../model/bodies/group-subscription.ts'
import { anySenders, ask, bodyOf } from '../test-kit/test-request.ts'
import { groupHandlers } from './groups.ts'

function setUp(
  t: TestContext,
  settings: { autoCreateSubscriptionGroup?: boolean } = {},
): { test: ModuleFixture; family: HandlersByCode } {
  const test = ModuleFixture.open({ settings })
  t.after(() => test.close())
  return { test, family: groupHandlers(test.broker, anySenders(test.broker)) }
}

function put(family: HandlersByCode, config: SubscriptionGroupConfig): Promise<unknown> {
  return ask(family, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {
    body: encodeSubscriptionGroupConfig(config),
  })
}

async function configOf(family: HandlersByCode, group: string): Promise<SubscriptionGroupConfig> {
  const reply = await ask(family, RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, { fields: { group } })
  return decodeSubscriptionGroupConfig(bodyOf(reply))
}

describe('groupHandlers', () => {
  it('creates and changes a group', async (t) => {
    const { family } = setUp(t)
    await put(family, subscriptionGroupConfig('billing', { retryMaxTimes: 3 }))
    await put(family, subscriptionGroupConfig('billing', { consumeEnable: false }))
    assert.deepEqual(
      await configOf(family, 'billing'),
      subscriptionGroupConfig('billing', { consumeEnable: false }),
    )
  })

  it('reports an invalid configuration [sweep]', async (t) => {
    const { family, test } = setUp(t)
    const faults: [Partial<SubscriptionGroupConfig>, RegExp][] = [
      [{ groupName: 'a b' }, /^invalid group name/],
      [{ groupName: 'x'.repeat(256) }, /the maximum is 255/],
      [{ retryQueueNums: -1 }, /retryQueueNums must be/],
      [{ retryQueueNums: 65_537 }, /retryQueueNums must be/],
      [{ retryMaxTimes: -2 }, /retryMaxTimes must be/],
      [{ attributes: new Map([['+odd', '1']]) }, /odd does not exist/],
    ]
    for (const [given, message] of faults) {
      const body = encodeSubscriptionGroupList([
        subscriptionGroupConfig('good'),
        { ...subscriptionGroupConfig('bad'), ...given },
      ])
      const asked = ask(family, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, { body })
      await assert.rejects(asked, { kind: 'invalidParameter', message })
    }
    assert.equal(test.broker.groups.get('good'), undefined)
  })

  it('creates several groups [sweep]', async (t) => {
    const { family } = setUp(t)
    const body = encodeSubscriptionGroupList([subscriptionGroupConfig('one'), subscriptionGroupConfig('two')])
    await ask(family, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, { body })
    assert.equal((await configOf(family, 'two')).groupName, 'two')
  })

  it('returns the default configuration of a missing group without creating it (R20)', async (t) => {
    const { family, test } = setUp(t)
    const { count } = test.broker.groups
    assert.equal((await configOf(family, 'nobody')).retryMaxTimes, 16)
    await assert.rejects(configOf(family, 'no body'), { kind: 'invalidParameter' })
    assert.equal(test.broker.groups.count, count)
  })

  it('returns an error for a missing group if clients may not create groups', async (t) => {
    const { family } = setUp(t, { autoCreateSubscriptionGroup: false })
    await assert.rejects(configOf(family, 'nobody'), { kind: 'groupNotExist' })
  })

  it('returns all groups at once to old tools and in pages to new ones', async (t) => {
    const { family, test } = setUp(t)
    test.topic('orders')
    test.broker.groups.getOrCreate('billing')
    test.broker.groups.setReadable('billing', 'orders', false)
    const all = await ask(family, RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG)
    const table = decodeSubscriptionGroupTable(bodyOf(all))
    assert.equal(table.subscriptionGroupTable.size, test.broker.groups.count)
    assert.equal(all.extFields, undefined)
    const fields = { groupSeq: '0', maxGroupNum: '3' }
    const part = await ask(family, RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG, { fields })
    const page = decodeSubscriptionGroupTable(bodyOf(part))
    assert.equal(page.subscriptionGroupTable.size, 3)
    assert.equal(page.forbiddenTable.size, 0)
    assert.equal(part.extFields?.totalGroupNum, String(test.broker.groups.count))
  })

  it('deletes a group, and its offsets if requested', async (t) => {
    const { family, test } = setUp(t)
    const { groups, offsets } = test.broker
    const drop = (fields: Readonly<Record<string, string>>): Promise<unknown> =>
      ask(family, RequestCode.DELETE_SUBSCRIPTIONGROUP, { fields })
    groups.getOrCreate('billing')
    offsets.of('billing', 'orders').commit(0, 1)
    await drop({ groupName: 'billing', cleanOffset: 'false' })
    assert.equal(groups.get('billing'), undefined)
    assert.equal(offsets.find('billing', 'orders')?.get(0), 1)
    for (const field of ['cleanOffset', 'removeOffset']) {
      offsets.of('billing', 'orders').commit(0, 1)
      await drop({ groupName: 'billing', [field]: 'true' })
      assert.equal(offsets.find('billing', 'orders'), undefined)
    }
  })

  it('forbids a group to read a topic, in the bit that RocketMQ uses', async (t) => {
    const { family, test } = setUp(t)
    const { groups } = test.broker
    test.topic('orders')
    groups.getOrCreate('billing')
    const ofGroup = { group: 'billing', topic: 'orders' }
    const readable = async (fields: Readonly<Record<string, string>>): Promise<boolean> => {
      const reply = await ask(family, RequestCode.UPDATE_AND_GET_GROUP_FORBIDDEN, {
        fields: { ...ofGroup, ...fields },
      })
      return decodeGroupForbidden(bodyOf(reply)).readable
    }
    assert.equal(await readable({}), true)
    assert.equal(groups.forbiddenOf(groups.configs()).size, 0)
    assert.equal(await readable({ readable: 'false' }), false)
    assert.equal(await readable({}), false)
    assert.equal(groups.forbiddenOf(groups.configs()).get('billing')?.get('orders'), 4)
    assert.equal(await readable({ readable: 'true' }), true)
    assert.equal(await readable({ group: 'new' }), true)
    assert.ok(groups.get('new'), 'created, as by other requests')
    await assert.rejects(readable({ group: 'refused', topic: 'nothing' }), { kind: 'topicNotExist' })
    assert.equal(groups.get('refused'), undefined)
  })
})
