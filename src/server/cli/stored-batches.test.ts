import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Broker } from '../../broker/broker.ts'
import { endsAlike } from '../../cluster/master-slave/last-record.ts'
import { rocketmqModel } from '../../modules/rocketmq/model/rocketmq-model.ts'
import { TestGateway } from '../../modules/rocketmq/remoting/test-kit/test-gateway.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import { CUT_FOLDER } from '../../store/commit-log/cut-tail.ts'
import { offsetName, writeAll } from '../../store/files/file-sequence.ts'
import { StoreInspector } from '../../store/store-inspector.ts'
import { setAsideMessages } from './set-aside.ts'

/** Returns a broker whose log has only one batch. */
async function withBatch(test = ModuleFixture.open()): Promise<ModuleFixture> {
  test.broker.topics.put(
    topicConfig('T', { writeQueueNums: 1, attributes: new Map([['queue.type', 'BatchCQ']]) }),
  )
  const messages = [...'abc'].map((id) => ({
    body: Buffer.from(id),
    properties: new Map([['UNIQ_KEY', id]]),
  }))
  const peer = { id: 1, address: '10.0.0.1:1', isClosed: false, began() {}, ended() {} }
  await test.broker.feature(rocketmqModel).sends.sendBatch(messages, { topic: 'T', peer }, undefined)
  await test.clock.settle()
  return test
}

describe('a batch that is read without its queue', () => {
  it('is dumped from the position of any message', async () => {
    const test = await withBatch()
    await test.close()
    const found: number[] = []
    new StoreInspector(test.host, '/store').visit(1, ({ queueOffset }) => found.push(queueOffset) > 0)
    assert.deepEqual(found, [1, 2])
  })

  it('is restored message by message from a saved tail', async () => {
    const test = await withBatch()
    const { disk } = test.host
    disk.mkdirSync(CUT_FOLDER.pathIn('/store'))
    const file = disk.openSync(`${CUT_FOLDER.pathIn('/store')}/${offsetName(0)}-1`, 'create')
    writeAll(file, (await test.broker.store.search.storedAt(0)) ?? assert.fail(), 0)
    file.closeSync()
    await test.close()
    for (const expected of ['abc', 'bc', 'c', '']) {
      const left = [...setAsideMessages(test.host, '/store')]
      assert.equal(left.map(({ message }) => message.body).join(''), expected)
      left[0]?.markRestored()
    }
  })

  for (const [state, change] of Object.entries<(broker: Broker) => void>({
    'while it is kept': () => undefined,
    'after its deletion': ({ topicRetention }) => topicRetention.deleteRecords('T', new Map([[0, 3]])),
    'after the deletion of its topic': ({ deletions }) => deletions.deleteTopic('T'),
  }))
    it(`is recognised at the end of the log of another broker ${state}`, async (t) => {
      const gateway = await TestGateway.open()
      t.after(() => gateway.close())
      const { broker } = await withBatch(gateway.test)
      const other = { address: '', logEnd: broker.store.log.end }
      const client = await gateway.connect()
      change(broker)
      assert.equal(broker.messages.at(0) !== undefined, state === 'while it is kept')
      for (const offset of ['0', '1']) {
        const invoke = async (_: string, code: number) =>
          (await client.ask(code, { offset })).response ?? assert.fail()
        assert.equal(await endsAlike({ invoke }, broker.store.log, other), offset === '0')
      }
    })
})

describe('a deleted record', () => {
  it('is shown only as a master of 0.2.0 asks for it: at the end of the log of a slave', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    const { broker } = await withBatch(gateway.test)
    const offset = String(broker.store.log.end)
    await withBatch(gateway.test)
    broker.topicRetention.deleteRecords('T', new Map([[0, 6]]))
    const client = await gateway.connect()
    const isShown = async (fields: Record<string, string>): Promise<boolean> =>
      (await client.ask(RequestCode.VIEW_MESSAGE_BY_ID, fields)).response?.code === 0
    assert.ok(!(await isShown({ offset })))
    Object.assign(broker.role, { isSlave: true })
    assert.deepEqual(
      [await isShown({ offset }), await isShown({ offset, topic: 'T' }), await isShown({ offset: '0' })],
      [true, false, false],
    )
  })
})
