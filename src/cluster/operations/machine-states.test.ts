import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WATCHERS } from '../../protocol/catalogue/watchers.ts'
import { editMachine } from './assignments.ts'
import { ModelCluster } from './test-kit/model-cluster.ts'

describe('forget-machine', () => {
  it('ends the wait for the NameServer of that machine only', async () => {
    const cluster = new ModelCluster(1, { machines: 1, groups: 0 })
    cluster.change((draft) => {
      editMachine(draft, 'm0', () => ({ namesrvAddr: 'm0:9876' }))
      for (const address of ['m0:9876', 'm0:9877']) draft.set(WATCHERS, address, { address, kinds: [] })
    })
    cluster.kill('m0')
    await cluster.start('forget-machine', { machine: 'm0' })
    assert.deepEqual([...new Map(cluster.log.all(WATCHERS)).keys()], ['m0:9877'])
  })
})
