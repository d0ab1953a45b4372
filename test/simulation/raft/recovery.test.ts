import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Client } from '#ternmq/client/index.ts'
import { encodeRecoveryOrder } from '#ternmq/protocol/body/recovery-order.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { NamedGroups, retire } from './named-groups.ts'

describe('ternmq broker recover', () => {
  it('compares the stores, asks, continues with one machine, and fences all others', async () => {
    const site = new NamedGroups()
    const [n0, n1, n2, behind, newest] = site.members([1, 2, 3, 4, 5])
    await site.start([n0, n1, n2, behind, newest])
    await site.send('first')
    assert.match((await site.run('broker recover broker-a --yes')).error, /n0 leads the group/)
    const body = encodeRecoveryOrder({ groupId: '', keepsGroup: false, givenUp: [] })
    const order = ({ admin }: Client) =>
      admin.ask('10.0.0.2:10911', { code: RequestCode.TERN_RECOVER_GROUP, body })
    await assert.rejects(site.asClient(order), /only be changed on the machine/)
    await assert.rejects(site.asClient(order, n1), /leads a group of this name/)
    behind.retire()
    await site.send('second')
    assert.equal((await site.run('topic create late')).exitCode, 0)
    await site.clock.advance(500)
    retire([n0, n1, n2])
    behind.start()
    await site.clock.advance(3000)

    const shown = await site.run('broker replication')
    assert.deepEqual([shown.exitCode, /broker-a has no leader/.test(shown.error)], [1, true])
    assert.match(
      (await site.run('broker recover broker-a --dry-run')).out,
      /n0 and n1 and n2 confirmed without n4 after.*n4 continues/s,
    )
    assert.match(
      (await site.run('broker recover 10.0.0.4:10911 --from n3 --dry-run')).out,
      /Lost: messages that only n4/,
    )
    assert.equal((await site.run('broker recover broker-a')).exitCode, 2)
    Object.assign(site.cli, { host: newest.host, isTerminal: true, typed: 'y' })
    assert.equal((await site.run('broker recover broker-a')).exitCode, 2)
    assert.match(site.cli.question, /with n4 at/)
    site.cli.typed = 'broker-a'
    const { error, exitCode } = await site.run('broker recover broker-a')
    assert.equal(exitCode, 0, error)

    site.leaders.clear()
    for (const machine of [n0, n1, n2]) machine.start()
    await site.untilRefusing([n0, n1, n2, behind], /was replaced/)
    newest.crash('lost')
    await site.untilInSync([newest])
    await site.expectInService([newest])
    behind.loseDisk()
    await site.untilInSync([newest, behind])
    await site.expectInService([newest, behind])
    assert.deepEqual([...site.leaders], [newest])
    site.cli.host = newest.host
    assert.equal((await site.run('topic status late')).exitCode, 0)
  })

  it('returns the name to a whole group, after another one has taken it during an outage', async () => {
    const site = new NamedGroups()
    const group = await site.begin()
    retire(group)
    const [other] = site.members([7])
    await site.start([other])
    for (const machine of group) machine.start()
    await site.untilRefusing(group, /fenced/)
    assert.match((await site.run('broker recover broker-a --from n1 --yes')).error, /stop its members first/)
    other.retire()
    site.cli.host = group[1].host
    await site.clock.advance(2000)
    assert.match((await site.run('broker recover broker-a --yes')).error, /Another group has taken over/)
    assert.match((await site.run('broker recover broker-a --from n1 --yes')).out, /has the name again/)
    await site.untilInSync(group)
    other.start()
    await site.untilRefusing([other], /was replaced/)
    await site.expectInService(group)
  })
})
