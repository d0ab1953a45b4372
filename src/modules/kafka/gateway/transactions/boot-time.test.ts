import assert from 'node:assert/strict'
import { it } from 'node:test'
import { fill, Stage } from '../../test-kit/transaction-stage.ts'
import { ErrorCode } from '../codec/error-code.ts'

it('a transaction survives kill -9 without a boot id, but neither a boot nor a move to another machine', async (t) => {
  const cases = [
    [{ machine: 'mac', atMs: 1000 }, ErrorCode.NONE],
    [{ machine: 'mac', atMs: 60_000 }, ErrorCode.UNKNOWN_PRODUCER_ID],
    [{ machine: 'imac', atMs: 0 }, ErrorCode.UNKNOWN_PRODUCER_ID],
  ] as const
  for (const [bootTime, code] of cases) {
    const stage = await Stage.open(t)
    stage.bootTime = () => ({ machine: 'mac', atMs: 0 })
    await stage.restart('kill')
    const producer = await stage.producer()
    await fill(producer, 'a', 1)
    stage.bootTime = () => bootTime
    await stage.restart('kill')
    assert.equal(await producer.end(true), code)
  }
})
