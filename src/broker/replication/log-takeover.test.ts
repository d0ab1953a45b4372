import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Disk } from '../../base/host.ts'
import { BrokerFixture, testHost } from '../test-kit/broker-fixture.ts'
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
