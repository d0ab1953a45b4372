import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CAUGHT_UP_FILE } from '#ternmq/broker/topics/replication/catch-up-tracker.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { commit, fill, Stage } from '#ternmq/modules/kafka/test-kit/transaction-stage.ts'
import { storeTool } from '#ternmq/server/cli/store-commands.ts'
import { testHost } from '#ternmq/store/test-kit/test-store.ts'

/** A stopped store in which one of the two records of an open transaction is damaged. */
async function damaged(t: TestContext) {
  const stage = await Stage.open(t)
  const producer = await stage.producer()
  await commit(producer, 'whole', 1)
  await fill(producer, 'partial', 2)
  await stage.kafka.close()
  const file = stage.disk.openSync(`/store/commitlog/${'0'.repeat(20)}`, 'write')
  const log = Buffer.alloc(file.sizeSync())
  file.readSync(log, 0)
  file.writeSync([Buffer.from('rubbish')], log.indexOf('partial'))
  file.closeSync()
  const expectAbort = async () => {
    await stage.restart('kill')
    assert.notEqual(await producer.end(true), ErrorCode.NONE)
    await stage.expect(['whole'], 1)
  }
  return { disk: stage.disk, rebuild: () => storeTool(testHost(stage.disk)).rebuild('/store'), expectAbort }
}

describe('ternmq store rebuild with a damaged record of an open Kafka transaction', () => {
  it('lets no part of it commit, and ends the note of a slave that had caught up', async (t) => {
    const { disk, expectAbort, rebuild } = await damaged(t)
    CAUGHT_UP_FILE.in(disk, '/store').replaceSync({ logEnd: 0, boot: '', compared: [] })
    assert.equal((await rebuild()).setAside, 1)
    assert.equal(CAUGHT_UP_FILE.existsIn(disk, '/store'), false)
    await expectAbort()
  })

  it('lets no part of it commit if the command fails', async (t) => {
    const { disk, expectAbort, rebuild } = await damaged(t)
    disk.fail(({ path }) => path.includes('/ternmq/settled-damage'), 'EIO')
    await assert.rejects(rebuild())
    await expectAbort()
  })
})
