import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { committedOnly } from '../../admin/messages/resend/restore.ts'
import { TEST_TOPIC, TestProducers } from '../../broker/test-kit/test-producers.ts'
import { sortEarly } from '../../broker/test-kit/test-reclaim.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { setAside } from '../../store/copy/replaced-files.ts'
import { deleteBelow } from '../../store/files/delete-below.ts'
import { filesIn } from '../../store/files/file-folders.ts'
import { hasMessageFiles } from '../../store/message-files.ts'
import { overwriteSync } from '../../store/segments/file-writes.ts'
import { TestTier } from '../../tiering/test-kit/test-tier.ts'
import { storeTool } from './store-commands.ts'

const store = { commitLogFileBytes: 65536, consumeQueueFileBytes: 4000, index: undefined }

/** A stopped broker with `a` to `f` in three sorted queues, and `g` in the log. */
async function sorted(): Promise<ModuleFixture> {
  const test = ModuleFixture.open({ store })
  test.topic('t', 3)
  for (const [index, body] of [...'abcdef'].entries())
    await test.send({ topic: 't', queueId: index % 3, body })
  await sortEarly(test)
  await test.send({ topic: 't', body: 'g' })
  await test.close()
  return test
}

function setSegmentsAside({ disk }: ModuleFixture['host']): void {
  for (const dir of ['commitlog/segments', 'ternmq/segment-manifest'])
    setAside(disk, { rootDir: '/store', dir: `/store/${dir}`, target: `/store/ternmq/expired/${dir}` })
}

describe('the sorted messages of a stopped broker', () => {
  it('are counted and checked', async () => {
    const { host } = await sorted()
    const tool = storeTool(host)
    const report = tool.check('/store')
    assert.deepEqual(report.sorted, { files: 1, hasRemote: false, messages: 6, problems: [] })
    const queue = report.queues.find(({ topic }) => topic === 't')
    assert.deepEqual([queue?.messages, queue?.minOffset, queue?.maxOffset, queue?.holes], [3, 0, 2, 0])
    overwriteSync(
      host.disk,
      `/store/commitlog/segments/${host.disk.listSync('/store/commitlog/segments')[0]}`,
      Buffer.alloc(40),
    )
    assert.match(tool.check('/store').sorted.problems.join(), /t\/0 from offset 0 to 1\./)
  })

  it('are dumped in the order of the log', async () => {
    const { host } = await sorted()
    let bodies = ''
    storeTool(host).dump('/store', 1, ({ body, topic }) => {
      if (topic === 't') bodies += body
      return true
    })
    assert.equal(bodies, 'bcdefg')
  })

  it('are reported by a dump if only the bucket has them', async () => {
    const tier = new TestTier()
    await tier.send('t', 1)
    await tier.offload()
    const { minOffset } = tier.store.log
    await tier.done(tier.test.close())
    const told: [number, boolean][] = []
    for (const from of [0, minOffset])
      storeTool(tier.test.host).dump('/store', from, Boolean, (topics) => told.push([from, topics.has('t')]))
    assert.deepEqual(told, [[0, true]])
  })

  it('stay in a rebuild of lost queues', async () => {
    const { clock, host } = await sorted()
    deleteBelow(host.disk, '/store/consumequeue')
    await clock.advanceUntilSettled(storeTool(host).rebuild('/store'), 60_000)
    const test = ModuleFixture.open({ host, store })
    assert.deepEqual([...(await test.bodies('t', 0)), ...(await test.bodies('t', 1))], [...'adgbe'])
  })

  it('are restored once after they were set aside, and not before', async () => {
    const { host } = await sorted()
    const tool = storeTool(host)
    assert.deepEqual([...tool.setAside('/store')], [])
    setSegmentsAside(host)
    for (const expected of ['abcdef', 'def', '']) {
      const left = [...tool.setAside(tool.savedSegmentsDir('/store') ?? '')]
      assert.equal(left.map(({ message }) => message.body).join(''), expected)
      left[2]?.markRestored()
    }
  })

  it('are restored only if their transaction is committed', async () => {
    const test = ModuleFixture.open({ store })
    const producers = new TestProducers(test)
    test.topic(TEST_TOPIC, 1)
    await producers.sendOpen(2, 'first')
    await producers.end(2, 'commit')
    await producers.sendOpen(1, 'open')
    await producers.sendOpen(2, 'aborted')
    await producers.end(2, 'abort')
    await producers.sendOpen(2, 'behind')
    await producers.end(2, 'commit')
    await sortEarly(test)
    await test.close()
    setSegmentsAside(test.host)
    const all = [...storeTool(test.host).setAside('/store/ternmq/expired')]
    const warnings: string[] = []
    const restoredOf = (messages: typeof all): string[] =>
      [...committedOnly({ warn: (text) => warnings.push(text) }, () => messages)].map(({ message }) =>
        String(message.body),
      )
    assert.deepEqual(restoredOf(all), ['first', 'behind'])
    assert.match(warnings.join(), /Left out 1 messages/)
    // damage has taken the abort
    const abortAt = all.findIndex(({ message }) => String(message.body) === 'aborted') + 1
    assert.deepEqual(restoredOf(all.toSpliced(abortAt, 1)), ['first', 'behind'])
  })

  it('show that a store is not empty, and that its log is lost', async () => {
    const { host } = await sorted()
    for (const dir of ['consumequeue', 'index', 'ternmq']) deleteBelow(host.disk, `/store/${dir}`)
    for (const name of filesIn(host.disk, '/store/commitlog'))
      host.disk.unlinkSync(`/store/commitlog/${name}`)
    assert.ok(hasMessageFiles(host.disk, { rootDir: '/store', commitLogDir: '/store/commitlog' }))
    assert.throws(() => ModuleFixture.open({ host, store }), /has sorted messages/)
  })
})
