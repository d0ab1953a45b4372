import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { readFile } from '#ternmq/base/atomic-file.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { writeSparse } from '#ternmq/store/test-kit/test-archive.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import type { RaftMember } from '../harness/raft-member.ts'
import { RaftLoad } from './raft-load.ts'
import { RaftTool } from './raft-tool.ts'

const MIB = 1024 * 1024
const REMOVE = RequestCode.TERN_REMOVE_MEMBER

/** Sends a little more than this many MiB. A file of the log has a quarter. @returns the bodies */
async function fill(t: TestContext, leader: RaftMember, mib: number): Promise<string[]> {
  const tool = new RaftTool(t)
  const bodies = Array.from({ length: Math.ceil((mib * MIB) / 60_000) }, (_, index) =>
    `${index}`.padEnd(60_000),
  )
  for (const body of bodies) await tool.send(leader, body)
  return bodies
}

/** Deletes the older files of the log at n0, which is the leader. */
async function expire(t: TestContext, group: RaftGroup): Promise<void> {
  const leader = group.member(0)
  // a store keeps the files after its checkpoint, and writes one when it is closed
  for (const next of [group.member(1), leader]) await group.transfer(next)
  await deleteFiles(t, leader, 0.5)
}

/** Deletes at least this many MiB of the log of a member. */
async function deleteFiles(t: TestContext, member: RaftMember, mib: number): Promise<void> {
  const tool = new RaftTool(t)
  await tool.ask(member, RequestCode.UPDATE_BROKER_CONFIG, {}, Buffer.from('fileReservedTime=0'))
  await until(
    async () => {
      await tool.ask(member, RequestCode.DELETE_EXPIRED_COMMITLOG)
      return (member.broker?.store.log.minOffset ?? 0) >= mib * MIB
    },
    { withinMs: 30_000 },
  )
  await tool.ask(member, RequestCode.UPDATE_BROKER_CONFIG, {}, Buffer.from('fileReservedTime=72'))
}

describe('the members of a Raft group', () => {
  it('are added, replaced and removed without a failed send', async (t) => {
    const group = await RaftGroup.start(t)
    await group.topic()
    const tool = new RaftTool(t)
    const load = new RaftLoad(t, group, (body) => tool.send(group.member(0), body))
    const votes = (count: number, name: string): Promise<void> =>
      until(
        () =>
          group.status?.voterCount === count &&
          group.status.members.some((each) => each.name === name && each.role === 'FOLLOWER'),
      )
    await load.progress()
    await (await group.prepare(3)).start()
    await votes(4, 'n3')
    await group.member(1).crash()
    await load.progress()
    await (await group.prepare(1)).start()
    await votes(4, 'n1')
    await assert.rejects(group.change(REMOVE, 'n0'), /n0 is the leader/)
    await assert.rejects(group.change(REMOVE, 'n9'), /no member n9, only n0, n1, n2, n3/)
    const removed = group.member(2)
    await group.change(REMOVE, 'n2', group.member(3))
    assert.equal(group.status?.voterCount, 3)
    await until(() => /was removed from the group/.test(removed.system?.refusal ?? ''))
    assert.equal(group.status?.members.find(({ name }) => name === 'n2')?.role, 'REMOVED')
    assert.match(removed.log.join('\n'), /was removed from the group/)
    await removed.stop()
    await load.check()
    // the two new stores are a majority
    await tool.send(await group.crashLeader(), 'last')
  })

  it('keep one whose removal would leave no majority [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    await group.member(2).crash()
    await group.settled()
    await assert.rejects(group.change(REMOVE, 'n1'), /only 1 of 2 voters would run/)
    await group.change(REMOVE, 'n2')
    assert.equal(group.status?.voterCount, 2)
  })

  it('let the log expire although a removed one still runs [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    await group.topic()
    await group.change(REMOVE, 'n2')
    await fill(t, group.member(0), 0.75)
    await expire(t, group)
  })

  it('do not elect one that lacks a message with the vote of an empty store [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [complete, emptied, behind] = [group.member(0), group.member(1), group.member(2)]
    await group.topic()
    await behind.crash()
    await new RaftTool(t).send(complete, 'a')
    await Promise.all([complete.crash(), emptied.crash()])
    const empty = await group.prepare(1)
    for (const member of [empty, behind]) await member.start()
    // it logs this after several election timeouts
    await until(() => empty.log.some((text) => text.includes('the group has no leader that it could copy')))
    assert.equal(group.leader, undefined)
    assert.match(behind.system?.refusal ?? '', /no majority: 1 of 3/)
    assert.equal(await group.startAll(), complete)
    await group.expectTexts(['a'])
  })

  it('catch up from a snapshot, with the topics that were deleted and created meanwhile [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, behind] = [new RaftTool(t), group.member(0), group.member(2)]
    await group.topic()
    for (const body of ['old 1', 'old 2']) await tool.send(leader, body)
    await (await group.topic('gone')).producer().send({ topic: 'gone', body: 'x' })
    await group.settled()
    await behind.crash()
    await tool.send(leader, 'old 3')
    for (const name of ['orders', 'gone']) await group.cli.json('topic', 'delete', name, '--yes')
    await group.topic()
    const bodies = await fill(t, leader, 1)
    await tool.commit(leader, 'g', 5)
    await group.startAll()
    assert.ok(behind.log.includes('copying the messages of the leader'))
    await group.transfer(behind)
    assert.equal(await tool.send(behind, 'last'), bodies.length)
    await group.expectTexts([...bodies, 'last'])
    assert.equal(behind.broker?.offsets.find('g', 'orders')?.get(0), 5)
    await group.topic('gone')
    await group.expectTexts([], 'gone')
  })

  it('begin again if their next messages have expired, with the same queue offsets [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, behind] = [new RaftTool(t), group.member(0), group.member(2)]
    const client = await group.topic('quiet')
    await client.producer().send({ topic: 'quiet', body: 'expires' })
    await group.topic()
    await group.settled()
    await behind.crash()
    await client.producer().send({ topic: 'quiet', body: 'expires too' })
    const bodies = await fill(t, leader, 1)
    await expire(t, group)
    await group.startAll()
    assert.match(behind.log.join('\n'), /copies all messages of the group again, because .* left the log/)
    assert.deepEqual(behind.texts(), leader.texts())
    await group.transfer(behind)
    assert.equal(await tool.send(behind, 'last'), bodies.length)
    // all messages of this queue have expired
    assert.equal((await client.producer().send({ topic: 'quiet', body: 'new' })).queueOffset, 2)
    assert.deepEqual(behind.texts('quiet'), ['new'])
  })

  it('delete messages before they expire only if a majority needs the space [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, { cleanFileForciblyEnable: 'true' })
    await group.topic()
    const [tool, leader] = [new RaftTool(t), group.member(0)]
    await fill(t, leader, 1)
    // a store keeps the files after its checkpoint, and writes one when it is closed
    for (const next of [group.member(1), leader]) await group.transfer(next)
    await group.settled()
    const cleanWithFullDisk = async (member: RaftMember): Promise<void> => {
      writeSparse(member.disk, '/filler', Buffer.alloc(20 * MIB, 1))
      const { freeBytes, totalBytes } = member.disk.space('/')
      member.disk.capacityBytes = Math.round((totalBytes - freeBytes) / 0.87)
      await tool.ask(member, RequestCode.DELETE_EXPIRED_COMMITLOG)
      await until(() => member.broker?.store.needsSpace === true)
    }
    const hasDeleted = async (): Promise<boolean> => ((await leader.broker?.store.deleteExpired()) ?? 0) > 0
    await cleanWithFullDisk(leader)
    assert.equal(await hasDeleted(), false)
    assert.equal(leader.broker?.store.log.minOffset, 0)
    await cleanWithFullDisk(group.member(1))
    await until(async () => (await hasDeleted()) || leader.broker?.store.log.minOffset !== 0)
  })

  it('count for the majority while they begin again [sweep]', async (t) => {
    const sizes = { tailMemoryBytes: String(2 * MIB), mappedFileSizeCommitLog: String(4 * MIB) }
    const group = await RaftGroup.start(t, 3, sizes)
    const [lost, survivor, behind] = [group.member(0), group.member(1), group.member(2)]
    await group.topic()
    await new RaftTool(t).send(lost, 'first')
    await group.settled()
    await behind.crash()
    // one file, so the survivor has their entries in memory, but not the messages
    const bodies = await fill(t, lost, 4)
    for (const member of [lost, survivor]) await deleteFiles(t, member, 4)
    await lost.crash()
    await behind.start()
    assert.equal(await group.settled(), survivor)
    assert.match(behind.log.join('\n'), /copies all messages of the group again, because .* left the log/)
    assert.equal(await new RaftTool(t).send(survivor, 'last'), bodies.length + 1)
    assert.equal(survivor.texts().at(-1), 'last')
    await group.expectTexts(survivor.texts())
  })

  it('replace one whose Raft log and seal are damaged, because it may have lost a vote [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, damaged] = [new RaftTool(t), group.member(0), group.member(2)]
    await group.topic()
    await group.settled()
    await damaged.stop()
    await group.startAll()
    const path = `/store/ternmq/raft/${damaged.disk.listSync('/store/ternmq/raft').at(-1)}`
    const afterBeginning = damaged.disk.statSync(path)?.sizeBytes ?? 0
    for (const body of ['a', 'b', 'c']) await tool.send(leader, body)
    await group.settled()
    await damaged.stop()
    const bytes = readFile(damaged.disk, path) ?? assert.fail()
    writeSparse(damaged.disk, path, bytes.fill(0x55, afterBeginning, afterBeginning + 8))
    damaged.disk.unlinkSync('/store/ternmq/raft-seal')
    await group.startAll()
    await until(() => leader.log.includes('the former store of n2 has left the group'))
    await group.expectTexts(['a', 'b', 'c'])
  })
})
