import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { descriptorBudgetOf } from './open-files.ts'

describe('the limit of open files', () => {
  it('is shared by the store and connections, with files left for the rest', () => {
    for (const limit of [128, 256, 1024, 4096, 16_384, 65_536])
      for (const openFilesMax of [512, 100_000])
        for (const isMember of [false, true]) {
          const wishes = { openFilesMax, connectionsMax: 100_000, enableDLegerCommitLog: isMember }
          const { connections, httpConnections, storeFiles } = descriptorBudgetOf(wishes, limit)
          const sum = storeFiles + connections * (isMember ? 2 : 1) + httpConnections
          assert.ok(sum <= limit - 36 && sum >= limit - 512, `${sum} of ${limit}`)
        }
  })

  it('does not limit the settings if it is high or unknown', () => {
    const wishes = { openFilesMax: 20_000, connectionsMax: 100_000, enableDLegerCommitLog: false }
    for (const limit of [1_048_576, Number.POSITIVE_INFINITY])
      assert.deepEqual(descriptorBudgetOf(wishes, limit), {
        storeFiles: 20_000,
        connections: 100_000,
        httpConnections: 128,
      })
  })
})
