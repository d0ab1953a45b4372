import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PRODUCER_TRANSACTION_TOPIC } from '../protocol/model/names.ts'
import { TestStore, testSettings } from '../store/test-kit/test-store.ts'
import { StoreChangedError } from './live-log.ts'
import { StoreBackup } from './store-backup.ts'
import { shardsAt, TestMachine } from './test-kit/test-backups.ts'

const { run } = StoreBackup.prototype
const VOTE = JSON.stringify({ branch: { isPrepared: true } })

/** Backs up two shards, and adds a record to both in each of the first pauses. */
async function backUp(topic: string, body: string, pausesMax: number) {
  const machine = new TestMachine()
  const stores = [0, 1].map((index) => {
    const rootDir = `/store/shard-${index}`
    return new TestStore(machine.host, testSettings({ rootDir, commitLogDir: `${rootDir}/commitlog` }))
  })
  let pauses = 0
  machine.meanwhile = async () => {
    if (pauses++ > pausesMax) return
    for (const store of stores) store.append({ topic, body })
    await machine.clock.settle()
  }
  await machine.meanwhile()
  const { manifest, problems } = await machine.backup({ config: shardsAt('/store') })
  assert.deepEqual((await machine.check()).problems, [])
  return { pauses, problems, ends: manifest.stores.flatMap(({ log }) => log?.end ?? []) }
}

describe('a backup of shards', () => {
  it('takes new cuts until no commit across groups is between them', async () => {
    const { pauses } = await backUp(PRODUCER_TRANSACTION_TOPIC, VOTE, 0)
    const { ends, problems } = await backUp(PRODUCER_TRANSACTION_TOPIC, VOTE, pauses)
    assert.deepEqual([problems, ends], [[], [ends[0], ends[0]]])
  })

  it('ends all logs at one moment if commits never pause', async () => {
    const { ends, problems } = await backUp(PRODUCER_TRANSACTION_TOPIC, VOTE, Number.POSITIVE_INFINITY)
    assert.deepEqual([problems, ends], [[], [ends[0], ends[0]]])
  })

  it('reports shards that change too fast for a common cut', async (t) => {
    t.mock.method(
      StoreBackup.prototype,
      'run',
      async function (this: StoreBackup, ...given: Parameters<typeof run>) {
        const { extend, store } = await run.apply(this, given)
        return {
          store,
          extend: extend && (() => Promise.reject(new StoreChangedError('a topic was deleted'))),
        }
      },
    )
    const { problems } = await backUp(PRODUCER_TRANSACTION_TOPIC, VOTE, Number.POSITIVE_INFINITY)
    assert.match(problems.join(), /^a restore can have a part of a Kafka transaction/)
  })

  it('ignores messages, and transactions within a group', async () => {
    for (const [topic, body] of [
      ['t', VOTE],
      [PRODUCER_TRANSACTION_TOPIC, JSON.stringify({ id: VOTE })],
    ] as const)
      assert.deepEqual((await backUp(topic, body, Number.POSITIVE_INFINITY)).problems, [])
  })
})
