import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import type { PowerLossOutcome } from '../../../base/host/simulated/unsynced-changes.ts'
import type { Disk } from '../../../base/host.ts'
import { BrokerFixture, TEST_START_MS, testHost } from '../../test-kit/broker-fixture.ts'
import { markLoss } from './loss-mark.ts'

/** Starts a master with ASYNC_FLUSH in a boot of its machine. */
function start(disk: Disk, bootId: string): { test: BrokerFixture; mayHaveLost: boolean | undefined } {
  let mayHaveLost: boolean | undefined
  const feature = {
    start: (takeover: { mayHaveLost: boolean }) => {
      mayHaveLost = takeover.mayHaveLost
    },
  }
  const test = BrokerFixture.open({
    host: { ...testHost(disk), bootId },
    store: { flushDiskType: 'ASYNC_FLUSH' },
    features: [{ name: 'watcher', create: () => feature }],
  })
  return { test, mayHaveLost }
}

describe('a power loss that leaves no trace in the log', () => {
  it('is known to each attempt to take the log over, until one succeeds', async () => {
    const { disk } = testHost()
    const { test } = start(disk, 'first')
    test.broker.history.useEpochs()
    await test.broker.close()
    disk.openSync('/store/abort', 'create').closeSync()

    const interrupted = start(disk, 'second')
    assert.equal(interrupted.mayHaveLost, true)
    interrupted.test.broker.history.interrupted()
    interrupted.test.broker.store.isUnused = true
    await interrupted.test.close()

    const repeated = start(disk, 'second')
    assert.equal(repeated.mayHaveLost, true)
    await repeated.test.close()
    disk.openSync('/store/abort', 'create').closeSync()

    const afterKill = start(disk, 'second')
    assert.equal(afterKill.mayHaveLost, false)
    await afterKill.test.close()
  })
})

describe('the mark of a loss', () => {
  it('counts as a loss, not as a restore, until the tables are synced after a takeover', async () => {
    const { disk } = testHost()
    await start(disk, 'boot').test.close()
    markLoss(disk, '/store')
    const causes = []
    for (const isInterrupted of [true, false, false]) {
      const { mayHaveLost, test } = start(disk, 'boot')
      causes.push(mayHaveLost && test.broker.history.epochs.list.at(-1)?.cause)
      if (!isInterrupted) await test.clock.advance(100)
      await test.close()
    }
    assert.deepEqual(causes, ['loss', 'loss', false])
  })

  it('reaches the first leader of a group that its store founds', async () => {
    const { disk } = testHost()
    const { test } = start(disk, 'boot')
    markLoss(disk, '/store')
    test.broker.history.founding()
    assert.equal(test.broker.history.takeOver({ isElected: true, isInDoubt: false }).mayHaveLost, true)
    await test.close()
  })
})

describe('a stop that does not finish before a reboot', () => {
  const QUEUES = 40

  /** Stops a broker with unsynced messages and offsets, on a disk whose syncs hang after the first ones. */
  async function bootAfterStop(syncCount: number, outcome: PowerLossOutcome) {
    const disk = new FaultyDisk({ clock: { nowMs: () => TEST_START_MS } })
    const { test } = start(disk, 'first')
    test.broker.history.useEpochs()
    test.topic('orders', QUEUES)
    await test.clock.advance(11_000)
    for (let queueId = 0; queueId < QUEUES; queueId++)
      await test.send({ topic: 'orders', queueId, body: 'm' })
    test.broker.offsets.of('billing', 'orders').commit(0, 1)
    await test.clock.settle()
    let left = syncCount
    disk.delay(
      ({ kind }) => (kind === 'datasync' || kind === 'syncDir') && left-- <= 0,
      () => new Promise(() => undefined),
    )
    void test.broker.close()
    await test.clock.advance(10_000)
    const booted = disk.afterPowerLoss(outcome, new SeededRandom(syncCount))
    return { booted, ...start(booted, 'second') }
  }

  it('counts as a loss only until its first syncs have made all confirmed data durable', async () => {
    const losses = []
    for (const outcome of ['lost', 'torn'] as const)
      for (let syncCount = 0; syncCount <= 12; syncCount++) {
        const { mayHaveLost, test } = await bootAfterStop(syncCount, outcome)
        assert.equal(test.broker.store.recovery?.wasCleanStop, false)
        if (mayHaveLost) losses.push(syncCount)
        else {
          assert.deepEqual(await test.bodies('orders', QUEUES - 1), ['m'])
          assert.equal(test.broker.offsets.of('billing', 'orders').get(0), 1)
        }
        await test.close()
      }
    assert.ok(losses.includes(0) && !losses.includes(12), `a loss after ${losses} syncs`)
  })

  it('does not hide a power loss during the next run', async () => {
    const { booted, test } = await bootAfterStop(12, 'lost')
    await test.send({ topic: 'orders', body: 'unsynced' })
    const next = start(booted.afterPowerLoss('lost', new SeededRandom(1)), 'third')
    assert.equal(next.mayHaveLost, true)
    await next.test.close()
  })
})
