import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TEST_TOPIC, TestProducers } from '../broker/test-kit/test-producers.ts'
import { cleanLog, deleteRecords, sortEarly } from '../broker/test-kit/test-reclaim.ts'
import { rocketmqModel } from '../modules/rocketmq/model/rocketmq-model.ts'
import type { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { recordsIn } from '../protocol/message/record-scan.ts'
import { topicConfig } from '../protocol/model/topic-config.ts'
import { filesIn } from '../store/files/file-folders.ts'
import { overwriteSync } from '../store/segments/file-writes.ts'
import { HeldFiles } from './held-files.ts'
import { segmentFilesIn } from './manifest.ts'
import { configOf, sendSome, TestMachine } from './test-kit/test-backups.ts'

/** A broker whose messages are in two segments. */
async function sorted(): Promise<{ machine: TestMachine; test: ModuleFixture; bodies: string[] }> {
  const machine = new TestMachine()
  const test = machine.broker()
  for (const stem of 'ab') {
    await sendSome(test, stem, 2)
    await sortEarly(test)
  }
  return { machine, test, bodies: await test.bodies('t') }
}

/** Sends a message, and replaces all before it by an empty run, as a compaction of one key does. */
async function replaceValue(test: ModuleFixture): Promise<void> {
  const { log, queues, segments } = test.broker.store
  const queue = queues.existing('t', 0) ?? assert.fail()
  const { end: position } = log
  await test.send({ topic: 't', body: `value ${position}` })
  const writer = segments.writer({ logEnd: log.end })
  writer.beginRun(queue, 0)
  writer.endRun(queue, queue.maxOffset - 1)
  await test.clock.advanceUntilSettled(
    writer.finish().then((add) => segments.commit({ add })),
    1000,
  )
}

describe('a backup of segments', () => {
  it('copies each once, and keeps it as long as a backup needs it', async () => {
    const { bodies, machine, test } = await sorted()
    const { manifest } = await machine.backup()
    const again = await machine.backup()
    assert.deepEqual([manifest.format, again.copiedBytes, again.problems], [2, 0, []])
    deleteRecords(test, 't')
    await cleanLog(test)
    await machine.backup({ keep: 2 })
    assert.deepEqual(await machine.restoredBodies('/old', { number: 2 }), bodies)
    await machine.backup({ keep: 2 })
    assert.ok(segmentFilesIn(manifest).every((file) => !machine.folder.has(file)))
    assert.deepEqual(await machine.restoredBodies('/new'), [])
    assert.equal(machine.open('/new').broker.store.queues.existing('t', 0)?.maxOffset, 4)
  })

  for (const [name, change] of Object.entries({ sorts: sortEarly, compacts: replaceValue }))
    it(`has one moment of a broker that ${name} at any of its pauses [sweep]`, async () => {
      for (let pause = 0, count = 1; count >= pause; pause++) {
        const { machine, test } = await sorted()
        await sendSome(test, 'c', 2)
        const before = await test.bodies('t')
        count = 0
        machine.meanwhile = async () => (count++ === pause ? change(test) : undefined)
        assert.deepEqual((await machine.backup()).problems, [])
        const after = await test.bodies('t')
        const states = [before, after, [...new Set([...before, ...after])]].map(String)
        assert.ok(states.includes(String(await machine.restoredBodies('/new'))), `pause ${pause}`)
      }
    })

  it('ends although each segment is replaced before it is copied', async () => {
    const { machine, test } = await sorted()
    machine.meanwhile = () => replaceValue(test)
    assert.deepEqual((await machine.backup()).problems, [])
    assert.match((await machine.restoredBodies('/new')).join(), /^value/)
  })

  it('ends although the log is sorted during each copy [sweep]', async () => {
    const { bodies, machine, test } = await sorted()
    let isCopying = false
    machine.disk.fail(({ kind, path }) => {
      isCopying ||= kind === 'write' && path === '/backups/copy.tmp'
      return false
    }, 'EIO')
    machine.meanwhile = async () => {
      if (isCopying) await sortEarly(test)
      isCopying = false
    }
    assert.deepEqual((await machine.backup()).problems, [])
    assert.deepEqual(await machine.restoredBodies('/new'), bodies)
  })

  it('moves them to other log folders, and refuses one that has segments [sweep]', async () => {
    const { bodies, machine } = await sorted()
    await machine.backup()
    const config = configOf('/spread', { storePathCommitLog: '/one,/two' })
    await machine.restore('/spread', { config })
    machine.disk.mkdirSync('/two/segments')
    for (const name of machine.disk.listSync('/one/segments'))
      machine.disk.renameSync(`/one/segments/${name}`, `/two/segments/${name}`)
    assert.deepEqual((await machine.backup({ config, dir: '/second' })).problems, [])
    assert.deepEqual(await machine.restoredBodies('/new', { dir: '/second' }), bodies)
    const other = configOf('/other', { storePathCommitLog: '/two' })
    for (const name of filesIn(machine.disk, '/two')) machine.disk.unlinkSync(`/two/${name}`)
    await assert.rejects(machine.restore('/other', { config: other }), /there is \/two\/segments/)
  })

  it('has an open transaction that has left the log, and hides an aborted one behind it', async () => {
    const machine = new TestMachine()
    const test = machine.broker()
    const before = new TestProducers(test)
    test.topic(TEST_TOPIC, 1)
    await before.sendOpen(1, 'open')
    await before.sendOpen(2, 'aborted')
    await before.end(2, 'abort')
    await before.sendOpen(2, 'committed')
    await before.end(2, 'commit')
    await sortEarly(test)
    assert.deepEqual((await machine.backup()).problems, [])
    await machine.restore('/new')
    const restored = new TestProducers(machine.open('/new'))
    await restored.end(1, 'abort')
    assert.deepEqual(await restored.bodies(), ['committed'])
  })

  it('holds no file on a filling disk', async () => {
    const { machine } = await sorted()
    const path = '/store/ternmq/format.json'
    const held = new HeldFiles(machine.disk, configOf('/store').storeAt(''))
    held.hold([path], 4096)
    assert.ok(held.get(path))
    machine.disk.space = () => ({ totalBytes: 1e9, freeBytes: 2e8 })
    assert.equal(held.get(path), undefined)
  })

  it('does not bring back a deleted topic [sweep]', async () => {
    const { machine, test } = await sorted()
    test.broker.deletions.deleteTopic('t')
    await test.clock.settle()
    test.topic('t', 1)
    const bodies = await sendSome(test, 'new', 1)
    for (const dir of ['/hidden', '/sorted']) {
      await machine.backup()
      assert.deepEqual(await machine.restoredBodies(dir), bodies)
      await sortEarly(test)
    }
  })

  for (const fault of ['damaged', 'missing']) {
    const spoil = ({ disk }: TestMachine, path: string): void =>
      fault === 'missing' ? disk.unlinkSync(path) : overwriteSync(disk, path, Buffer.alloc(40))

    it(`reports one that is ${fault} in the store, unless it has an earlier copy`, async () => {
      const { bodies, machine, test } = await sorted()
      const [first, second] = test.broker.store.segments.all.map(
        ({ name }) => `/store/commitlog/segments/${name}`,
      )
      spoil(machine, first ?? '')
      assert.match((await machine.backup()).problems.join(), /messages of t\/0 from offset 0 to 1/)
      spoil(machine, second ?? '')
      const { knownProblems, problems } = await machine.backup()
      assert.deepEqual([problems, knownProblems.length], [[], 1])
      assert.deepEqual(await machine.restoredBodies('/new'), bodies.slice(2))
    })

    it(`restores the others only on request if one is ${fault} with its directory`, async () => {
      const { bodies, machine } = await sorted()
      const { manifest } = await machine.backup()
      for (const file of segmentFilesIn(manifest).slice(0, 2)) spoil(machine, machine.folder.pathOf(file))
      assert.equal((await machine.check()).problems.length, 2)
      await assert.rejects(machine.restore('/new'), /the backup is damaged/)
      assert.deepEqual(await machine.restoredBodies('/new', { acceptsDamage: true }), bodies.slice(2))
    })
  }

  it('reports a compaction whose newer record the log has lost', async () => {
    const { machine, test } = await sorted()
    await replaceValue(test)
    const { files } = test.broker.store.log
    const at = (await test.messages('t'))[0]?.commitLogOffset ?? 0
    files.fileAt(files.startOf(at)).writeSync([Buffer.alloc(100)], at - files.startOf(at))
    assert.match((await machine.backup()).problems.join(), /can lack keys/)
    assert.match((await machine.restore('/new')).knownProblems.join(), /can lack keys/)
  })

  it('refuses a store that lacks segments or their list', async () => {
    const { machine, test } = await sorted()
    for (const copy of 'ab') machine.disk.unlinkSync(`/store/ternmq/segment-manifest/${copy}`)
    await assert.rejects(machine.backup(), /damaged or missing/)
    test.broker.store.damage.sorted.isIncomplete = true
    test.broker.store.damage.save()
    await assert.rejects(machine.backup(), /is incomplete/)
  })
})

describe('a backup of whole batches', () => {
  it('counts their messages, has format 2, and continues one of format 1 [sweep]', async () => {
    const machine = new TestMachine()
    const test = machine.broker()
    assert.equal((await machine.backup()).manifest.format, 1)
    test.broker.topics.put(topicConfig('B', { attributes: new Map([['queue.type', 'BatchCQ']]) }))
    const messages = [...'abc'].map((id) => ({
      body: Buffer.from(id),
      properties: new Map([['UNIQ_KEY', id]]),
    }))
    const peer = { id: 1, address: '10.0.0.1:1', isClosed: false, began() {}, ended() {} }
    await test.broker.feature(rocketmqModel).sends.sendBatch(messages, { topic: 'B', peer }, undefined)
    await test.clock.settle()
    const [record] = recordsIn((await test.broker.store.search.storedAt(0)) ?? assert.fail())
    const queueId = record?.queueId
    assert.equal((await machine.backup()).manifest.format, 2)
    assert.equal((await machine.restore('/log')).records, 3)
    await sortEarly(test)
    await machine.backup()
    await machine.restore('/sorted')
    for (const dir of ['/log', '/sorted'])
      assert.deepEqual(await machine.open(dir).bodies('B', queueId), [...'abc'])
  })
})
