import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeClusterInfo } from '../../protocol/body/cluster-info.ts'
import { DOWN_GROUPS_FIELD } from '../../protocol/frame/group-state.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { checkNamesrvs } from './name-checks.ts'

it('checkNamesrvs names the command for each group that is down, once for all NameServers', async () => {
  const body = encodeClusterInfo({ brokerAddrTable: new Map(), clusterAddrTable: new Map() })
  const cluster: object = {
    client: { admin: { namesrvAddresses: ['one:9876', 'two:9876'] } },
    broker: async () => ({ body, extFields: { [DOWN_GROUPS_FIELD]: 'a b' } }),
  }
  const commands: string[] = []
  await checkNamesrvs(cluster as Cluster, (_what, _finding, todo) =>
    commands.push(...(todo?.match(/ternmq .*/) ?? [])),
  )
  assert.deepEqual(commands, ['ternmq namesrv wipe-write a', 'ternmq namesrv wipe-write b'])
})
