import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ClientError } from '../../client/client-error.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { consumeStatsOf, runningInfo } from './group-progress.ts'

it('the error of one member is a warning with its name, but a missing permission is an error', async () => {
  const warnings: string[] = []
  const ask = (responseCode: number) => {
    const broker = () => Promise.reject(new ClientError('refused', 'broken', { responseCode }))
    const cluster: Cluster = Object.create(null, { broker: { value: broker } })
    const request = { group: 'g', clientId: 'one', withStack: false }
    return runningInfo(cluster, '10.0.0.1:10911', request, (text) => warnings.push(text))
  }
  assert.equal(await ask(ResponseCode.SYSTEM_ERROR), undefined)
  await assert.rejects(ask(ResponseCode.NO_PERMISSION), /broken/)
  assert.match(warnings.join('\n'), /^client one is left out.*broken$/)
})

it('a group that a broker lacks has no offsets, but a failure of the broker is an error', async () => {
  const ask = (responseCode: number) => {
    const broker = () => Promise.reject(new ClientError('refused', 'broken', { responseCode }))
    const cluster: Cluster = Object.create(null, { broker: { value: broker } })
    return consumeStatsOf(cluster, '10.0.0.1:10911', { consumerGroup: 'g', topic: undefined })
  }
  assert.equal(await ask(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST), undefined)
  for (const code of [ResponseCode.SYSTEM_ERROR, ResponseCode.SYSTEM_BUSY, ResponseCode.NO_PERMISSION])
    await assert.rejects(ask(code), /broken/)
})
