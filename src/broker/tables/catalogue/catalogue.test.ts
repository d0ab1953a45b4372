import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { CLUSTER } from '../../../protocol/catalogue/cluster.ts'
import { DISPUTES } from '../../../protocol/catalogue/disputes.ts'
import { EMPTY_POSITION, type EntryKind } from '../../../protocol/catalogue/entry.ts'
import { imageOf } from '../../../store/test-kit/test-crash.ts'
import { BrokerFixture } from '../../test-kit/broker-fixture.ts'
import type { CatalogueDraft, CatalogueEdit } from './section.ts'
import { TestCatalogue } from './test-kit/test-catalogue.ts'

type Count = { count: number }
const COUNTS: EntryKind<Count> = { name: 'count', read: (fields) => ({ count: fields.integer('count') }) }
const raise = (key: string) => (draft: CatalogueDraft) => {
  const count = (draft.get(COUNTS, key)?.count ?? 0) + 1
  draft.set(COUNTS, key, { count })
  return count
}

class Counts extends Map<string, number> {
  readonly kind = COUNTS
  broken = ''
  local = (key: string) => (this.has(key) ? { count: this.get(key) as number } : undefined)
  apply(key: string, value: Count | undefined) {
    if (key === this.broken) throw new Error('broken')
    if (value) this.set(key, value.count)
    else this.delete(key)
  }
}

async function setUp() {
  const test = new TestCatalogue()
  const counts = { a: new Counts(), b: new Counts(), c: new Counts() }
  test.prepare = ({ broker: { catalogue } }) => catalogue.add(counts[catalogue.group as 'a'])
  const disk = new FaultyDisk({ clock: test.clock })
  await test.start('a', { disk })
  await test.start('b')
  const of = (group: string) => test.running.get(group) ?? assert.fail(`${group} is down`)
  const copy = (group: string) => of(group).fixture.broker.catalogue
  const change = <Result>(group: string, edit: CatalogueEdit<Result>) => test.run(copy(group).change(edit))
  return { test, counts, disk, of, copy, change }
}

describe('the catalogue', () => {
  it('changes the tables of a lone broker at once, and stores nothing itself', () => {
    const [{ catalogue }, counts] = [BrokerFixture.open().broker, new Counts()]
    catalogue.add(counts)
    assert.equal(
      catalogue.change((draft) => raise('x')(draft) && raise('x')(draft)),
      2,
    )
    assert.throws(() => catalogue.change((draft) => raise('y')(draft) && assert.fail('no')), /no/)
    assert.deepEqual([[...counts], catalogue.table.isUnused], [[['x', 2]], true])
  })

  it('reaches a group that was down or is new, and deletes only what it has recorded', async () => {
    const { change, counts, test } = await setUp()
    await change('b', raise('gone'))
    await test.stop('b')
    counts.b.set('own', 7)
    await change('a', (draft) => [draft.delete(COUNTS, 'gone'), raise('new')(draft)])
    await test.start('b')
    await test.start('c')
    assert.deepEqual([counts.b, counts.c].map(Object.fromEntries), [{ own: 7, new: 1 }, { new: 1 }])
  })

  it('loses none of the simultaneous edits of a key', async () => {
    const { copy, counts, test } = await setUp()
    const results = await test.run(
      Promise.all([...'abababab'].map((group) => copy(group).change(raise('x')))),
    )
    assert.deepEqual([results.sort().join(''), counts.b.get('x')], ['12345678', 8])
  })

  it('keeps a confirmed change through a power loss', async () => {
    const { change, disk, test } = await setUp()
    await change('b', raise('x'))
    await test.start('a', { disk: imageOf(disk, 'lost') })
    assert.equal(await change('b', raise('x')), 2)
  })

  it('refuses a copy that a restored keeper contradicts, also after it has passed that revision [sweep]', async () => {
    const { change, copy, disk, of, test } = await setUp()
    const [image, early] = [imageOf(disk, 'kill'), copy('b').position]
    await test.start('a', { disk: imageOf(disk, 'kill') })
    await change('a', raise('x'))
    const { position } = copy('b')
    await test.stop('b')
    await test.start('a', { disk: image })
    for (let round = 0; round < 3; round++) {
      await assert.rejects(of('a').keeper.page(position), /as after a restore of a/)
      await change('a', raise('y'))
    }
    assert.equal(of('a').keeper.conflictWith(early), undefined)
    await assert.rejects(
      of('a').keeper.page({ ...early, clusterId: 'other' }),
      /belongs to the cluster other/,
    )
  })

  it('is handed to another group, or taken over after a loss', async () => {
    const { change, of, test } = await setUp()
    await change('a', (draft) =>
      draft.set(CLUSTER, '', { ...(draft.get(CLUSTER, '') ?? assert.fail()), keeper: 'b' }),
    )
    await assert.rejects(of('a').keeper.head(), { kind: 'notLeader' })
    await change('a', raise('x'))
    await test.stop('b')
    await assert.rejects(change('a', raise('x')), { kind: 'busy' })
    await test.run(of('a').keeper.takeOver())
    assert.equal(await change('a', raise('x')), 2)
  })

  it('leaves a disputed key alone until the dispute ends', async () => {
    const { change, counts } = await setUp()
    counts.b.set('x', 9)
    await change('a', (draft) => [raise('x')(draft), draft.set(DISPUTES, 'count:x', { groups: ['b'] })])
    assert.deepEqual([counts.a.get('x'), counts.b.get('x')], [1, 9])
    await assert.rejects(change('a', raise('x')), /count x differs at b/)
    await change('a', (draft) => draft.delete(DISPUTES, 'count:x'))
    assert.equal(counts.b.get('x'), 1)
  })

  it('applies later entries while one fails, but does not count them as applied', async () => {
    const { change, copy, counts, of, test } = await setUp()
    const { applied } = copy('b')
    counts.b.broken = 'x'
    await assert.rejects(change('b', raise('x')), /recorded, but b has not applied/)
    await change('a', raise('y'))
    assert.deepEqual([counts.b.get('y'), copy('b').applied], [1, applied])
    assert.equal(of('b').applier.problem, 'could not apply count x: broken')
    counts.b.broken = ''
    await test.settle()
    assert.deepEqual([counts.b.get('x'), copy('b').applied], [1, copy('a').applied])
  })

  it('prunes tombstones, and replaces a copy that has missed them', async () => {
    const { change, copy, counts, of, test } = await setUp()
    await change('a', (draft) => ['pruned', 'kept'].map((key) => raise(key)(draft)))
    await test.stop('b')
    await change('a', (draft) => [
      draft.delete(COUNTS, 'pruned'),
      draft.delete({ ...COUNTS, keepsDeletions: true }, 'kept'),
    ])
    for (let part = 0; part < 11; part++)
      await change('a', (draft) =>
        Array.from({ length: 1000 }, (_, at) => draft.delete(COUNTS, `${part}.${at}`)),
      )
    await test.run(of('a').keeper.prune(copy('a').applied))
    assert.equal([...copy('a').table.log.entriesOf('count')].length, 10_001)
    assert.equal((await test.run(of('a').keeper.page(EMPTY_POSITION))).entries.length, 500)
    await test.start('b')
    assert.deepEqual(copy('b').table.log.entries(), copy('a').table.log.entries())
    assert.deepEqual([...counts.b.keys()], ['pruned'])
  })
})
