import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RAFT_GROUPS_NAMESPACE } from '#ternmq/protocol/model/group-lineage.ts'
import { NamedGroups } from './named-groups.ts'

describe('a wrong entry that replaces a healthy group', () => {
  it('is in the audit log, and a recovery brings the group back with all messages', async () => {
    const site = new NamedGroups()
    const group = await site.begin()
    const [leader, behind] = group
    behind.retire()
    await site.send('second')
    const id = leader.system?.broker?.replication?.status().raft?.lineage?.id
    const value = JSON.stringify({ id: 'wrong', replaces: [id], members: { n0: '' } })
    const extFields = { namespace: RAFT_GROUPS_NAMESPACE, key: 'broker-a', value }
    const change = (code: number) =>
      site.asClient(({ admin }) => admin.askNamesrv({ code, extFields }), site.namesrv)
    await change(RequestCode.PUT_KV_CONFIG)
    await site.untilRefusing([leader], /was replaced/)
    await change(RequestCode.DELETE_KV_CONFIG)
    leader.crash('kill')
    behind.start()
    await site.clock.advance(3000)
    await site.untilRefusing(group, /was replaced/)
    await change(RequestCode.PUT_KV_CONFIG)

    const { error } = await site.run('broker recover broker-a --dry-run')
    const index = Number(/--from: n(\d)/.exec(error)?.[1])
    const best = group[index] ?? assert.fail(error)
    site.cli.host = best.host
    const recovery = await site.run(`broker recover broker-a --from n${index} --yes`)
    assert.equal(recovery.exitCode, 0, recovery.error)
    for (const machine of group) if (machine !== best) machine.loseDisk()
    await site.untilInSync(group)
    await site.expectInService(group)

    site.cli.host = site.namesrv.host
    const { out } = await site.run('broker audit --request kv_config')
    const lines = out.split('\n').filter((line) => line.includes('10.0.0.9 '))
    assert.deepEqual(lines.join().match(/[A-Z]+(?=_KV_CONFIG)/g), ['PUT', 'DELETE', 'PUT'], out)
  })
})
