import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sendSome, TestMachine } from '#ternmq/backup/test-kit/test-backups.ts'
import { TEST_TOPIC, TestProducers } from '#ternmq/broker/test-kit/test-producers.ts'
import { kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'

/**
 * Backs up a broker that gets its first transactions at one of the pauses of the backup.
 * @returns undefined if the backup has fewer pauses
 */
async function backedUpWithTransactionsAt(pause: number): Promise<TestMachine | undefined> {
  const machine = new TestMachine([kafkaState])
  const test = machine.broker()
  test.topic(TEST_TOPIC, 1)
  await sendSome(test, 'old', 2)
  const producers = new TestProducers(test)
  let count = 0
  machine.meanwhile = async () => {
    if (count++ !== pause) return
    await producers.sendOpen(1, 'aborted')
    await producers.end(1, 'abort')
    await producers.sendOpen(2, 'committed')
    await producers.end(2, 'commit')
    await producers.sendOpen(3, 'open')
  }
  await machine.backup()
  await test.close()
  return count > pause ? machine : undefined
}

/** @returns whether the restored store has the transactions */
async function checkStart(machine: TestMachine, where: string): Promise<boolean> {
  const test = machine.open('/new')
  await test.clock.advance(2000)
  const producers = new TestProducers(test)
  const { maxOffset } = producers.queue()
  assert.deepEqual(await producers.bodies(), maxOffset > 0 ? ['committed'] : [], where)
  assert.equal(test.broker.producers.stableEnd(producers.queue()), maxOffset, where)
  await test.close()
  return maxOffset > 0
}

describe('a backup during the first Kafka transactions of a queue', () => {
  it('shows only the committed records after its restore, wherever its cut is [sweep]', async () => {
    let restoredCount = 0
    for (let pause = 0; ; pause++) {
      const machine = await backedUpWithTransactionsAt(pause)
      if (!machine) break
      await machine.restore('/new')
      if (await checkStart(machine, `pause ${pause}`)) restoredCount++
      await checkStart(machine, `pause ${pause}, second start`)
      assert.equal(machine.disk.statSync('/new/ternmq/restored-marks'), undefined)
    }
    assert.ok(restoredCount > 0)
  })
})

describe('a backup during the creation of a compacted topic', () => {
  it('has its settings if it has its records, wherever its cut is [sweep]', async () => {
    let restoredCount = 0
    for (let pause = 0, count = 1; count > pause - 1; pause++) {
      const machine = new TestMachine([kafkaState])
      const test = machine.broker()
      await sendSome(test, 'old', 2)
      count = 0
      machine.meanwhile = async () => {
        if (count++ !== pause) return
        test.topic('state', 1)
        test.broker.policies.set('state', new Map([['cleanup.policy', 'compact']]))
        test.put({ topic: 'state', body: 'first' })
        await test.clock.settle()
      }
      await machine.backup()
      await test.close()
      await machine.restore('/new')
      const restored = machine.open('/new')
      const { policies, store } = restored.broker
      if (store.queues.existing('state', 0)) {
        assert.ok(policies.of('state').isCompacted, `pause ${pause}`)
        restoredCount++
      }
      await restored.close()
    }
    assert.ok(restoredCount > 0)
  })
})
