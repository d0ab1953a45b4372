import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { VerbContext } from '../verb.ts'
import { ReportingCluster } from './reporting-cluster.ts'

const SLOW = RequestCode.GET_BROKER_RUNTIME_INFO

/** The outcome of the slow request, whose response takes 2.5 s. Other responses take `otherMs`. */
async function outcomeWith(otherMs: number): Promise<string> {
  const clock = new VirtualClock(0)
  const ask = (_: string, { code }: { code: number }): Promise<object> =>
    new Promise((resolve) => clock.after(code === SLOW ? 2500 : otherMs, () => resolve({ code })))
  const context = Object.assign({} as VerbContext, { clock, cluster: { client: { admin: { ask } } } })
  const outcome = new ReportingCluster(context).broker('127.0.0.1:10911', SLOW).then(
    ({ code }) => `response to ${code}`,
    ({ message }) => message,
  )
  await clock.advance(10_000)
  return outcome
}

describe('a survey', () => {
  it('waits for a slow request if its broker responds to another one', async () => {
    assert.equal(await outcomeWith(10), `response to ${SLOW}`)
  })

  it('waits only 2 s for a silent broker', async () => {
    assert.match(await outcomeWith(5000), /no response .* within 2 s/)
  })
})
