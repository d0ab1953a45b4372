import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BrokerFixture } from '../../broker/test-kit/broker-fixture.ts'
import { endsAlike } from '../../cluster/master-slave/last-record.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import { CUT_FOLDER } from '../../store/commit-log/cut-tail.ts'
import { offsetName, writeAll } from '../../store/files/file-sequence.ts'
import { StoreInspector } from '../../store/store-inspector.ts'
import { setAsideMessages } from './set-aside.ts'

/** Returns a broker whose log has only one batch. */
async function withBatch(): Promise<BrokerFixture> {
  const test = BrokerFixture.open()
  test.broker.topics.put(topicConfig('T', { attributes: new Map([['queue.type', 'BatchCQ']]) }))
  const messages = [...'abc'].map((id) => ({
    body: Buffer.from(id),
    properties: new Map([['UNIQ_KEY', id]]),
  }))
  const peer = { id: 1, address: '10.0.0.1:1', isClosed: false, began() {}, ended() {} }
  await test.broker.sends.sendBatch(messages, { topic: 'T', peer }, undefined)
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
      left[0]?.restored()
    }
  })

  it('is recognised at the end of the log of another broker', async () => {
    const test = await withBatch()
    const { messages, store } = test.broker
    for (const position of [0, 1]) {
      const invoke = async () => ({ code: 0, body: messages.at(position) }) as RemotingCommand
      assert.equal(
        await endsAlike({ invoke }, store.log, { address: '', logEnd: store.log.end }),
        position === 0,
      )
    }
    await test.close()
  })
})
