import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isEndInDoubt } from './end-doubt.ts'

describe('the end of a log', () => {
  for (const [after, inSyncReplicas, replicaCount, answeredCount, sureCount, isInDoubt] of [
    ['kill', 2, 2, 0, 0, true],
    ['kill', 2, 3, 1, 0, false],
    ['powerLoss', 2, 2, 0, 0, true],
    ['powerLoss', 2, 2, 1, 0, false],
    ['powerLoss', 2, 3, 1, 1, true],
    ['powerLoss', 2, 3, 2, 0, false],
    ['powerLoss', 3, 3, 1, 0, true],
    ['powerLoss', 3, 3, 1, 1, false],
    ['powerLoss', 3, 4, 2, 1, true],
    ['powerLoss', 3, 4, 2, 2, false],
    ['powerLoss', 4, 3, 1, 0, true],
    ['promotion', 2, 1, 0, 0, false],
    ['promotion', 1, 2, 0, 0, true],
    ['promotion', 1, 2, 1, 0, false],
    ['promotion', 2, 3, 1, 1, true],
    ['promotion', 3, 3, 1, 1, false],
  ] as const)
    it(`is ${isInDoubt ? 'in doubt' : 'sure'} after a ${after}: ${inSyncReplicas} of ${replicaCount} copies, ${answeredCount} answers, ${sureCount} sure`, () => {
      assert.equal(isEndInDoubt({ after, inSyncReplicas, replicaCount, answeredCount, sureCount }), isInDoubt)
    })
})
