import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { OwnersModel } from '../../modules/rocketmq/test-kit/owners-model.ts'

const SEEDS = Number(process.env.OWNER_SEEDS ?? 8)

describe('topics and groups whose derived names collide', () => {
  for (let seed = 1; seed <= SEEDS; seed++)
    it(`share nothing, lose nothing and inherit nothing (seed ${seed})${seed > 1 ? ' [sweep]' : ''}`, async () => {
      const model = new OwnersModel(seed)
      try {
        for (let step = 0; step < 150; step++) await model.step()
        await model.finish()
      } catch (cause) {
        assert.fail(new Error(`${cause} after: ${model.history.join('; ')}`, { cause }))
      }
    })
})
