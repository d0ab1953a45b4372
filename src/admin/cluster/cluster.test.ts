import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ClientError } from '../../client/client-error.ts'
import type { Client } from '../../client/index.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { Cluster } from './cluster.ts'

it('Cluster sends a request for all NameServers to each of them although the first does not respond', async () => {
  const asked: string[] = []
  const admin = {
    namesrvAddresses: ['10.0.0.1:9876', '10.0.0.2:9876'],
    ask: async (address: string) => {
      asked.push(address)
      if (address === '10.0.0.1:9876') throw new ClientError('timeout', 'no response in time')
      return {}
    },
  }
  const client: Client = Object.create(null, { admin: { value: admin } })
  const cluster = new Cluster(client)
  await assert.rejects(cluster.eachNamesrv(RequestCode.DELETE_TOPIC_IN_NAMESRV), { code: 'timeout' })
  assert.deepEqual(asked, admin.namesrvAddresses)
})
