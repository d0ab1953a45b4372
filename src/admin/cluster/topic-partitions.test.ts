import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClientError, type ClientErrorCode } from '../../client/client-error.ts'
import type { Cluster } from './cluster.ts'
import { pinnedPartitionsAt, spreadPartitionsOf } from './topic-partitions.ts'

/** A topic on brokers with the addresses 0, 1 ..., each of which refuses with its code. */
function refusing(...codes: ClientErrorCode[]): Cluster {
  const brokerDatas = codes.map((_, index) => ({ brokerAddrs: new Map([[0, String(index)]]) }))
  return Object.assign(Object.create(null), {
    client: { admin: { route: async () => ({ brokerDatas }) } },
    broker: async (address: string) => {
      throw new ClientError(codes[Number(address)] ?? assert.fail(), 'refused', { responseCode: 1 })
    },
  })
}

describe('the partitions of a topic', () => {
  it('are its queues at a broker that lacks the request', async () => {
    assert.equal(await pinnedPartitionsAt(refusing('notSupported'), '0', 'T'), undefined)
    assert.equal(await spreadPartitionsOf(refusing('timeout', 'notSupported'), 'T'), undefined)
  })

  it('are not guessed if the brokers fail', async () => {
    await assert.rejects(pinnedPartitionsAt(refusing('busy'), '0', 'T'), { code: 'busy' })
    await assert.rejects(spreadPartitionsOf(refusing('busy'), 'T'), { code: 'busy' })
    await assert.rejects(spreadPartitionsOf(refusing('timeout', 'busy'), 'T'), { code: 'busy' })
  })
})
