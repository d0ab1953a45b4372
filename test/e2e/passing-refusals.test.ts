import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ClientError } from '#ternmq/client/client-error.ts'
import { MACHINE_RUNNING_TEXT } from '#ternmq/protocol/catalogue/machines.ts'
import { NAMESRV_WAITING_TEXT } from '#ternmq/protocol/catalogue/status.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'

it('commands get past a waiting NameServer, and a machine whose stop is not noticed yet', async (t) => {
  const { cli } = await JoinedCluster.start(t, { a: 1 })
  await cli.json('topic', 'create', 'orders')
  const refusals = new Map<number, ClientError>([
    [RequestCode.DELETE_TOPIC_IN_NAMESRV, new ClientError('busy', NAMESRV_WAITING_TEXT)],
    [RequestCode.TERN_START_OPERATION, new ClientError('refused', `machine m ${MACHINE_RUNNING_TEXT}`)],
  ])
  cli.onRequest = ({ code }) => {
    const refusal = refusals.get(code)
    if (refusals.delete(code)) throw refusal
  }
  await cli.json('topic', 'delete', 'orders', '--yes')
  await cli.json('cluster', 'forget-machine', 'm', '--yes', '--if-exists')
  assert.equal(refusals.size, 0)
})
