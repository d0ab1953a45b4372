import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { GUARDED, ROOT } from './guarded.ts'

describe('operations', () => {
  // TERN_PLAN_OPERATION, TERN_START_OPERATION, TERN_GET_OPERATIONS, TERN_CANCEL_OPERATION, TERN_GET_GROUP_REPORT
  it('balance the leaders of brokers without a supervisor, also that of the keeper', async (t) => {
    const cluster = await JoinedCluster.start(t, {})
    const { cli } = cluster
    await cluster.prepare('a', 3, { catalogueGroup: 'a' })
    await Promise.all(cluster.members('a').map((member, index) => member.start({ machineName: `m${index}` })))
    await cluster.settled()
    const before = cluster.leader('a')
    const machine = `m${cluster.members('a').indexOf(before)}`
    await cluster.add('b', 1, { machineName: machine })
    const plan = await cli.run('cluster', 'balance', '--dry-run')
    assert.match(plan.out + plan.error, /a: hand the leadership from n\d.*without --dry-run/s)
    assert.deepEqual(await cli.rows('cluster', 'operations'), [])
    assert.match((await cli.run('cluster', 'drain-machine', machine)).error, /Add a machine first/)

    assert.match((await cli.run('cluster', 'balance', '--wait')).out, /Operation 1 .* is done/)
    assert.notEqual(cluster.leader('a'), before)
    assert.match((await cli.run('cluster', 'operations')).out, /1 +balance leaders +done/)
    assert.match((await cli.run('cluster', 'cancel', '1')).error, /is done already/)
    assert.match((await cli.run('cluster', 'wait', '2')).error, /does not exist/)
    assert.match(
      (await cli.run('cluster', 'forget-machine', 'none', '--yes', '--if-exists')).out,
      /Nothing to delete/,
    )
    assert.match(JSON.stringify(await cli.rows('broker', 'audit')), /type=drain-machine machine=/)

    const { admin } = await cluster.client()
    const { extFields } = await admin.ask(before.status?.self.address ?? '', {
      code: RequestCode.TERN_GET_STORED_BYTES,
    })
    assert.match(extFields.bytes ?? '', /^\d+$/)
  })

  it('need the right to update the cluster, except for a dry run', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1 }, GUARDED)
    const [root, viewer] = [cluster.cli, cluster.cli]
    root.credentials = ROOT
    viewer.credentials = { accessKey: 'viewer', secretKey: 'viewer-secret' }
    await root.json('acl', 'create-user', 'viewer', '--password', 'viewer-secret')
    assert.match((await viewer.run('cluster', 'balance')).error, /permission/i)
    await root.json('acl', 'grant', 'User:viewer', 'Cluster:*', 'Get')
    await viewer.json('cluster', 'balance', '--dry-run')
    assert.match((await viewer.run('cluster', 'balance')).error, /permission/i)
    assert.match((await viewer.run('cluster', 'cancel', '1')).error, /permission/i)
  })
})
