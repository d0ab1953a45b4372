// `npm run test:upgrade`: this build beside the real previous release. See README.md.
import { describe } from 'node:test'
import { adoptionTests } from './adoption.ts'
import { ownerTests } from './owners.ts'
import { buildPrevious } from './previous-release.ts'
import { rollingTests } from './rolling.ts'
import { shardTests } from './shards.ts'
import { storeTests } from './stores.ts'

buildPrevious()

// most of the time is spent waiting for restarts
describe('upgrades from TernMQ 0.2.0', { concurrency: 3, timeout: 15 * 60_000 }, () => {
  rollingTests()
  storeTests()
  shardTests()
  ownerTests()
  adoptionTests()
})
