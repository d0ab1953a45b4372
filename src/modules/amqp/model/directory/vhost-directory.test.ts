import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { CatalogueEdit } from '../../../../broker/tables/catalogue/section.ts'
import { TestCatalogue } from '../../../../broker/tables/catalogue/test-kit/test-catalogue.ts'
import { DISPUTES } from '../../../../protocol/catalogue/disputes.ts'
import { GROUPS, type GroupEntry } from '../../../../protocol/catalogue/groups.ts'
import { VHOSTS } from '../../../../protocol/catalogue/vhosts.ts'
import { amqpModel } from '../amqp-model.ts'
import { OPERATOR } from '../types/clients.ts'

const DURABLE = { isDurable: true, isAutoDelete: false, arguments: {} }
const ACTIVE: GroupEntry = { state: 'active', isRaft: false, takesTopics: true, members: [] }

async function setUp() {
  const test = new TestCatalogue()
  const of = (group: string) => test.running.get(group)?.fixture.broker ?? assert.fail(`${group} is down`)
  const change = (edit: CatalogueEdit<void>) => test.run(of('a').catalogue.change(edit))
  const start = (group: string) => test.start(group).then(() => test.clock.advance(2000))
  for (const group of ['a', 'b']) {
    await start(group)
    await change((draft) => draft.set(GROUPS, group, ACTIVE))
  }
  const put = async (at: string, name: string, group?: string) =>
    test.run(
      of(at)
        .feature(amqpModel)
        .vhostDirectory.put(name, () => ({}), group),
    )
  const addQueue = (at: string, name: string) =>
    of(at)
      .feature(amqpModel)
      .vhosts.get(name)
      .queues.declare({ ...DURABLE, name: 'q', isExclusive: false }, OPERATOR)
  const hostsOf = (at: string) =>
    of(at)
      .feature(amqpModel)
      .vhosts.all()
      .map(({ name, queues }) => `${name}:${queues.count}`)
  return { test, of, change, start, put, addQueue, hostsOf }
}

describe('the directory of virtual hosts', () => {
  it('places hosts, and records / at its first use', async () => {
    const { addQueue, hostsOf, of, put, test } = await setUp()
    assert.deepEqual(
      [await put('a', 'x', 'b'), await put('b', 'y'), await put('a', 'y')],
      [true, true, false],
    )
    assert.deepEqual([hostsOf('a'), hostsOf('b')], [['/:0'], ['x:0', 'y:0']])
    await assert.rejects(put('a', 'z', 'c'), /c is not in the catalogue/)
    assert.equal(of('b').catalogue.get(VHOSTS, '/'), undefined)
    addQueue('a', '/')
    await test.clock.advance(2000)
    assert.equal(of('b').catalogue.get(VHOSTS, '/')?.group, 'a')
  })

  it('refuses to delete a protected host, at any group', async () => {
    const { hostsOf, of, put, test } = await setUp()
    const protect = (isProtected: boolean) =>
      test.run(
        of('a')
          .feature(amqpModel)
          .vhostDirectory.put('x', () => ({ isProtected })),
      )
    await put('a', 'x', 'b')
    await protect(true)
    assert.equal(of('b').feature(amqpModel).vhosts.get('x').settings.isProtected, true)
    for (const at of ['a', 'b'])
      await assert.rejects(test.run(of(at).feature(amqpModel).vhostDirectory.delete('x')), /protected/)
    await protect(false)
    assert.ok(!('isProtected' in of('b').feature(amqpModel).vhosts.get('x').settings))
    await test.run(of('a').feature(amqpModel).vhostDirectory.delete('x'))
    assert.deepEqual(hostsOf('b'), [])
  })

  it('removes the queues of hosts that were deleted or replaced while their group was down', async () => {
    const { addQueue, hostsOf, of, put, start, test } = await setUp()
    for (const name of ['/', 'kept', 'gone', 'anew']) {
      await put('a', name, 'b')
      addQueue('b', name)
    }
    await test.stop('b')
    for (const name of ['/', 'gone', 'anew'])
      assert.ok(await test.run(of('a').feature(amqpModel).vhostDirectory.delete(name)))
    await put('a', 'anew', 'b')
    await start('b')
    assert.deepEqual([hostsOf('a'), hostsOf('b')], [[], ['kept:1', 'anew:0']])
    assert.equal(of('a').feature(amqpModel).vhostDirectory.otherGroupOf('/'), 'b', 'the sessions stay')
  })

  it('moves only hosts without queues from a draining group, with their exchanges', async () => {
    const { addQueue, change, hostsOf, of, put, test } = await setUp()
    for (const name of ['used', 'idle']) await put('a', name)
    addQueue('a', 'used')
    of('a')
      .feature(amqpModel)
      .vhosts.get('idle')
      .exchanges.declare({ ...DURABLE, name: 'x', type: 'topic', isInternal: false })
    await assert.rejects(put('a', 'used', 'b'), /has queues/)
    await assert.rejects(put('b', 'used', 'b'), /is on a/)
    await change((draft) => draft.set(GROUPS, 'a', { ...ACTIVE, state: 'draining' }))
    assert.deepEqual(of('a').feature(amqpModel).vhostDirectory.unmovableVhosts(), ['used'])
    await test.run(of('a').feature(amqpModel).vhostDirectory.vacate())
    await put('a', 'new')
    assert.deepEqual([hostsOf('a'), hostsOf('b')], [['used:1'], ['/:0', 'idle:0', 'new:0']])
    assert.ok(of('b').feature(amqpModel).vhosts.get('idle').exchanges.find('x'))
  })

  it('reports the deletion of a local host unless another group has its name', async () => {
    const { change, of, put, test } = await setUp()
    const deleted: string[] = []
    of('b')
      .feature(amqpModel)
      .vhostDirectory.onDeleted((name) => deleted.push(name))
    await put('a', 'recorded')
    for (const [name, groups] of Object.entries({ recorded: ['b'], both: ['a', 'b'], lone: ['b'] })) {
      await change((draft) => draft.set(DISPUTES, `vhost:${name}`, { groups }))
      of('b').feature(amqpModel).vhosts.put(name)
      assert.ok(await test.run(of('b').feature(amqpModel).vhostDirectory.delete(name)))
    }
    assert.deepEqual(deleted, ['lone'])
  })

  it('keeps the queues of a disputed name, also at a group that has lost the dispute [sweep]', async () => {
    const { addQueue, change, hostsOf, of, put, test } = await setUp()
    await put('a', 'x')
    await change((draft) => draft.set(DISPUTES, 'vhost:x', { groups: ['b'] }))
    of('b').feature(amqpModel).vhosts.put('x')
    addQueue('b', 'x')
    assert.deepEqual([hostsOf('a'), hostsOf('b')], [['/:0', 'x:0'], ['x:1']])
    await change((draft) => draft.delete(DISPUTES, 'vhost:x'))
    await test.run(of('a').feature(amqpModel).vhostDirectory.delete('x'))
    assert.deepEqual([hostsOf('a'), hostsOf('b')], [['/:0'], ['x:1']])
    await put('a', 'x')
    await test.run(of('b').feature(amqpModel).vhostDirectory.delete('x'))
    assert.deepEqual([hostsOf('a'), hostsOf('b')], [['/:0', 'x:0'], []])
  })
})
