import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SuccessionProofs } from '#ternmq/cluster/raft/identity/succession-proofs.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type GroupLineage, NO_LINEAGE, RAFT_GROUPS_NAMESPACE } from '#ternmq/protocol/model/group-lineage.ts'
import { NamedGroups } from './named-groups.ts'

const KEPT_OUT = /but group wrong .* has the name/

/** Starts a group, and writes an entry that has the proofs of another secret and of another name. */
async function withEntry(claims: (id: string) => Partial<GroupLineage>) {
  const site = new NamedGroups()
  const group = await site.begin()
  // a group that has had the name for long overwrites most entries
  await site.clock.advance(10_000)
  const id = group[0].system?.broker?.replication?.status().raft?.lineage?.id ?? assert.fail()
  const lineage = { ...NO_LINEAGE, id: 'wrong', ...claims(id) }
  const proofs = [
    { brokerName: 'broker-a', haSecret: '' },
    { brokerName: 'broker-b', haSecret: 'secret' },
  ].flatMap((settings) => new SuccessionProofs(settings).of(lineage))
  const value = JSON.stringify({ ...lineage, proofs, members: { n0: '' } })
  const extFields = { namespace: RAFT_GROUPS_NAMESPACE, key: 'broker-a', value }
  const change = (code: number) =>
    site.asClient(({ admin }) => admin.askNamesrv({ code, extFields }), site.namesrv)
  await change(RequestCode.PUT_KV_CONFIG)
  return { change, group, id, site }
}

describe('an entry without a valid proof', () => {
  for (const claim of ['replaces', 'follows'])
    it(`fences the group that it ${claim} only until it is deleted, and is in the audit log`, async () => {
      const { change, group, site } = await withEntry((id) => ({ [claim]: [id] }))
      await site.untilRefusing(group, KEPT_OUT)
      group[1].crash('kill')
      await site.untilRefusing(group, KEPT_OUT)
      await change(RequestCode.DELETE_KV_CONFIG)
      await site.untilInSync(group)
      await site.expectInService(group)

      site.cli.host = site.namesrv.host
      const { out } = await site.run('broker audit --request kv_config')
      const lines = out.split('\n').filter((line) => line.includes('10.0.0.9 '))
      assert.deepEqual(lines.join().match(/[A-Z]+(?=_KV_CONFIG)/g), ['DELETE', 'PUT'], out)
    })

  it('gives way to a recovery that keeps all members', async () => {
    const { group, site } = await withEntry((id) => ({ replaces: [id] }))
    await site.untilRefusing(group, KEPT_OUT)
    await site.clock.advance(2000)
    site.cli.host = group[1].host
    assert.match((await site.run('broker recover broker-a --from n1 --yes')).out, /has the name again/)
    await site.untilInSync(group)
    await site.expectInService(group)
  })

  it('changes nothing in the group whose id it has', async () => {
    const { group, id, site } = await withEntry((id) => ({
      id,
      replaces: [id],
      follows: [id],
      replacedBy: 'wrong',
    }))
    await site.clock.advance(5000)
    await site.expectInService(group)
    for (const { system } of group)
      assert.deepEqual(system?.broker?.replication?.status().raft?.lineage, { ...NO_LINEAGE, id })
  })
})
