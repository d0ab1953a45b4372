import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { writeSparse } from '#ternmq/store/test-kit/test-archive.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { RaftLoad } from './raft-load.ts'
import { RaftTool } from './raft-tool.ts'

describe('the leader of a Raft group', () => {
  it('hands over under load without a failed send, whichever member the client uses', async (t) => {
    const group = await RaftGroup.startSteady(t)
    await group.topic()
    const tool = new RaftTool(t)
    const load = new RaftLoad(t, group, (body) => tool.send(group.member(Number(body) % 3), body))
    for (const index of [1, 2, 0]) {
      await load.progress()
      await group.transfer(group.member(index))
    }
    await load.check()
  })

  it('passes requests on when it stops, so that no send fails in a rolling restart [sweep]', async (t) => {
    const group = await RaftGroup.createSteady(t)
    const lingering = { raftLingerMs: '60000' }
    for (const member of group.members) await member.start(lingering)
    await group.settled()
    await (await group.topic()).close()
    // like an official client, it uses the master of its route until it reads a new one
    let route = { tool: new RaftTool(t), master: await group.settled(), sends: [] as Promise<number>[] }
    const load = new RaftLoad(t, group, (body) => {
      const sent = route.tool.send(route.master, body)
      route.sends.push(sent)
      return sent
    })
    for (let round = 0; round < 3; round++) {
      const old = route
      await load.progress()
      const stopped = old.master.stop()
      await until(() => group.leader !== undefined && group.leader !== old.master)
      await load.progress()
      route = { tool: new RaftTool(t), master: group.leader ?? assert.fail(), sends: [] }
      await Promise.allSettled(old.sends)
      await old.tool.close()
      await stopped
      await old.master.start(lingering)
      await until(() => group.status?.members.every(({ isInSync }) => isInSync) === true)
    }
    await load.check()
    await route.tool.close()
  })

  it('is the member of preferredLeaderId whenever that one runs [sweep]', async (t) => {
    const group = await RaftGroup.startSteady(t, { preferredLeaderId: 'n2' })
    const preferred = group.member(2)
    await until(() => group.leader === preferred)
    await assert.rejects(group.change(RequestCode.TERN_TRANSFER_LEADER, 'n1'), /preferredLeaderId/)
    await assert.rejects(group.change(RequestCode.TERN_TRANSFER_LEADER, 'n7'), /no member n7/)
    await assert.rejects(group.change(RequestCode.TERN_REMOVE_MEMBER, 'n2'), /set preferredLeaderId/)
    const client = await group.topic()
    await assert.rejects(
      client.admin.ask(preferred.address, {
        code: RequestCode.UPDATE_BROKER_CONFIG,
        body: Buffer.from('preferredLeaderId=n7'),
      }),
      /no member n7/,
    )
    await new RaftTool(t).send(await group.crashLeader(), 'a')
    await preferred.start()
    await until(() => group.leader === preferred)
    await group.expectTexts(['a'])
  })

  it('hands over without a failed send when its disk is nearly full [sweep]', async (t) => {
    const group = await RaftGroup.startSteady(t)
    await group.topic()
    const [tool, full] = [new RaftTool(t), await group.settled()]
    const load = new RaftLoad(t, group, (body) => tool.send(full, body))
    await load.progress()
    writeSparse(full.disk, '/filler', Buffer.alloc(60_000_000, 1))
    const { freeBytes, totalBytes } = full.disk.space('/')
    full.disk.capacityBytes = totalBytes - freeBytes + 5_000_000
    await until(() => group.leader !== undefined && group.leader !== full)
    full.disk.capacityBytes = undefined
    await load.check()
    full.errors.length = 0
  })

  it('is shown as faulty while its broker cannot start on a full disk', async (t) => {
    const group = await RaftGroup.startSteady(t)
    await group.topic()
    const [tool, full] = [new RaftTool(t), await group.settled()]
    // only when the message is there: if another write failed first, the send would go to the next leader
    const { store } = full.system?.broker ?? assert.fail()
    const append = store.append.bind(store)
    store.append = (...args) => {
      full.disk.capacityBytes = 0
      return append(...args)
    }
    const body = 'a'.repeat(100_000)
    await assert.rejects(tool.send(full, body))
    await until(() => group.leader !== undefined && group.leader !== full)
    assert.equal(await tool.send(full, body), 0)
    const status = () => group.status?.members.find(({ name }) => name === full.name)
    await until(() => status()?.role === 'FAULTY' && /Free space/.test(status()?.problem ?? ''))
    full.disk.capacityBytes = undefined
    await group.expectTexts([body])
    full.errors.length = 0
  })

  it('knows the elections before its own restart', async (t) => {
    const group = await RaftGroup.startSteady(t)
    for (let round = 0; round < 3; round++) {
      await group.crashLeader()
      await group.startAll()
    }
    for (const { status } of group.members) assert.ok((status?.raft?.recentElectionCount ?? 0) >= 3)
  })

  it('does not hand over to a member that is down', async (t) => {
    const group = await RaftGroup.startSteady(t)
    const { follower, leader } = group
    await follower.crash()
    await group.settled()
    await assert.rejects(
      group.change(RequestCode.TERN_TRANSFER_LEADER, follower.name),
      /cannot take over now/,
    )
    assert.equal(group.leader, leader)
  })
})
