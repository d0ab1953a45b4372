import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Client } from '#ternmq/client/index.ts'
import { encodeRecoverGroupRequest } from '#ternmq/protocol/body/recover-group-request.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { exclusionOf } from '#ternmq/replication/exclusion.ts'
import { copyFolder } from '../../harness/raft-member.ts'
import { deleteRaftFolder, forgetGroup, NamedGroups, retire } from './named-groups.ts'

const REPLACED = /fenced: its group \w+ was replaced/
const KEPT_OUT = /fenced: its store is of group \w+, but group \w+ at .* has the name broker-a/

describe('members that a manual recovery has given up [sweep]', () => {
  it('never lead again, also if they start first, or reach nobody later', async () => {
    const site = new NamedGroups()
    const [kept, ...lost] = await site.begin()
    retire([kept, ...lost])
    deleteRaftFolder(kept)
    const next = site.members([1, 4, 5])
    await site.start(next)
    await site.expectInService(next)
    retire(next)
    site.namesrv.crash('lost')
    await site.clock.advance(1500)
    site.leaders.clear()
    for (const machine of lost) machine.start()
    await site.untilRefusing(lost, REPLACED)
    assert.match((await site.run('broker replication')).out, /these members are fenced.*start that group/)
    assert.match(exclusionOf(lost[0].disk, '/store') ?? '', /was replaced/)

    site.namesrv.loseDisk()
    for (const machine of lost) machine.crash('lost')
    await site.clock.advance(5000)
    await site.untilRefusing(lost, REPLACED)
    // the old members connect to it first, under the names of the new ones
    kept.start()
    await site.clock.advance(1000)
    await site.start(next)
    await site.expectInService(next)
    assert.ok(!lost.some((machine) => site.leaders.has(machine)))
    const { error, exitCode, out } = await site.run('broker replication')
    assert.match(out, /in service.*10\.0\.0\.4.*fenced.*10\.0\.0\.2.*move their stores aside/s)
    assert.deepEqual([exitCode, /two Raft groups/.test(error)], [1, true])
  })

  for (const isByHand of [true, false])
    it(`stay fenced if haSecret has changed, and the recovery was ${isByHand ? 'by hand' : 'a command'}`, async () => {
      const site = new NamedGroups()
      const [kept, ...lost] = await site.begin()
      retire([kept, ...lost])
      if (isByHand) deleteRaftFolder(kept)
      const next = site.members([1, 4, 5], { haSecret: 'changed' })
      if (!isByHand) {
        kept.start()
        await site.clock.advance(3000)
        site.cli.host = kept.host
        const { error, exitCode } = await site.run('broker recover broker-a --yes')
        assert.equal(exitCode, 0, error)
      }
      await site.start(next)
      // members that never had the old secret write the entry again
      kept.retire()
      site.namesrv.loseDisk()
      await site.clock.advance(6000)
      retire(next)
      site.leaders.clear()
      lost[1].configure({ haSecret: 'changed' })
      for (const machine of lost) machine.start()
      await site.untilRefusing(lost, REPLACED)
      site.namesrv.loseDisk()
      for (const machine of lost) machine.crash('lost')
      await site.clock.advance(5000)
      await site.untilRefusing(lost, REPLACED)
      assert.equal(site.leaders.size, 0)
    })

  for (const haSecret of ['secret', 'changed'])
    it(`remember a restored group ${haSecret === 'secret' ? 'from its signed entry' : 'with another haSecret that they have seen in service'}`, async () => {
      const site = new NamedGroups()
      const [kept, ...lost] = await site.begin()
      retire([kept, ...lost])
      forgetGroup(kept)
      await site.start(site.members([1], { haSecret }))
      if (haSecret === 'secret') kept.retire()
      site.leaders.clear()
      for (const machine of lost) machine.start()
      await site.untilRefusing(lost, KEPT_OUT)
      kept.retire()
      site.namesrv.loseDisk()
      for (const machine of lost) machine.crash('lost')
      await site.clock.advance(8000)
      await site.untilRefusing(lost, KEPT_OUT)
      assert.equal(site.leaders.size, 0)
    })

  it('learn of it from a handshake, if they use another NameServer', async () => {
    const site = new NamedGroups()
    const [kept, ...lost] = await site.begin()
    retire([kept, ...lost])
    deleteRaftFolder(kept)
    await site.start(site.members([1, 4, 5]))
    site.members([1, 2, 3], { namesrvAddr: '10.0.0.8:9876' })
    site.leaders.clear()
    for (const machine of lost) machine.start()
    await site.untilRefusing(lost, REPLACED)
    assert.equal(site.leaders.size, 0)
  })

  it('yield to a store without a trace of their group, although most NameServers are theirs', async () => {
    const site = new NamedGroups(true)
    const [kept, ...lost] = await site.begin()
    retire([kept, ...lost])
    forgetGroup(kept)
    const next = site.members([1])
    await site.start(next)
    site.leaders.clear()
    for (const machine of lost) machine.start()
    await site.untilRefusing(lost, KEPT_OUT)
    await site.clock.advance(10_000)
    await site.expectInService(next)
    assert.equal(site.leaders.size, 0)
  })
})

describe('a group in service [sweep]', () => {
  for (const isEmbedded of [false, true])
    it(`keeps its name from a member on another store, with ${isEmbedded ? 'embedded NameServers' : 'a NameServer that loses its disk'}`, async () => {
      const site = new NamedGroups(isEmbedded)
      const [trial] = site.members([7], {
        dLegerSelfId: 'n2',
        dLegerPeers: 'n2-10.0.0.7:40911',
        namesrvAddr: '10.0.0.7:9876',
      })
      // each start raises its term
      for (let starts = 0; starts < 3; starts++) {
        await site.start([trial])
        trial.retire()
      }
      const [leader, other, wrong] = await site.begin()
      wrong.retire()
      wrong.replaceDisk()
      copyFolder(trial.disk, '/store', wrong.disk)
      wrong.start()
      await site.untilRefusing([wrong], KEPT_OUT)
      const { out } = await site.run('broker replication')
      assert.match(out, /n0 .*LEADER.*n1 .*FOLLOWER.*n2 .*FAULTY.*in service.*n0 at.*fenced.*n2 at/s)
      assert.doesNotMatch(out, /empty/)

      site.namesrv.loseDisk()
      for (const machine of [leader, wrong]) machine.crash('kill')
      await site.clock.advance(10_000)
      await site.expectInService([leader, other])
      assert.ok(!site.leaders.has(wrong))
    })

  it('is not fenced by a trial restore, and takes a member back that has lost ternmq/raft', async () => {
    const site = new NamedGroups()
    const group = await site.begin()
    const [[, , member], [trial]] = [group, site.members([7])]
    member.retire()
    copyFolder(member.disk, '/store', trial.disk)
    forgetGroup(trial)
    deleteRaftFolder(member)
    await site.start(group)

    trial.start()
    await site.untilRefusing([trial], /it begins no group, because group \w+ .* For a trial/)
    // with a copy of the NameServer, it takes the name there
    const copy = site.startNamesrv(8)
    retire([trial, copy])
    copyFolder(site.namesrv.disk, '/store/namesrv', copy.disk, '/store/namesrv')
    copy.start()
    await site.start(site.members([7], { namesrvAddr: '10.0.0.8:9876' }))
    site.members([7])
    trial.crash('kill')
    await site.untilRefusing([trial], KEPT_OUT)

    retire(group)
    await site.clock.advance(8000)
    await site.start(group)
    await site.expectInService(group)
  })
})

describe('ternmq broker recover', () => {
  it('compares the stores, asks, continues with one machine, and fences all others', async () => {
    const site = new NamedGroups()
    const [n0, n1, n2, behind, newest] = site.members([1, 2, 3, 4, 5])
    await site.start([n0, n1, n2, behind, newest])
    await site.send('first')
    assert.match((await site.run('broker recover broker-a --yes')).error, /n0 leads the group/)
    const body = encodeRecoverGroupRequest({ groupId: '', keepsGroup: false, givenUp: [] })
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

  it('returns the name to a whole group, after another one has taken it during an outage [sweep]', async () => {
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
