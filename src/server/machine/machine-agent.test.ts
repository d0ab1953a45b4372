import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { TestMachine } from './test-kit/test-machine.ts'

const RAFT = { enableDLegerCommitLog: 'true', dLegerPeers: 'n0-a:40911;n1-b:40911', dLegerSelfId: 'n0' }

async function started(...start: Parameters<TestMachine['start']>): Promise<TestMachine> {
  const machine = new TestMachine().start(...start)
  await machine.settle()
  return machine
}

describe('a machine', () => {
  it('records its shards, also those of a higher number, and then writes nothing', async () => {
    const machine = await started({ shards: '2' })
    await machine.start({ shards: '3' }).settle()
    assert.deepEqual(
      machine.entry.members.map(({ group }) => group),
      ['broker-a-0', 'broker-a-1', 'broker-a-2'],
    )
    const { revision } = machine.log.position
    await machine.start({ shards: 'auto' }).settle()
    assert.equal(machine.log.position.revision, revision)
  })

  it('refuses a lower number that leaves out a group of the cluster, also one without messages', async () => {
    const machine = await started({ shards: '4' })
    const group = { state: 'active', isRaft: false, takesTopics: true, members: [] } as const
    await machine.change((draft) => draft.set(GROUPS, 'broker-a-2', group))
    await machine.start({ shards: '3' }).settle()
    assert.equal(machine.entry.members.length, 3)
    assert.throws(() => machine.start({ shards: '2' }), /leave out broker-a-2: .*drain-group/)
  })

  for (const shard of [0, 1, 2])
    it(`does not start the removed shard ${shard} again, and keeps its store`, async () => {
      const machine = await started({ shards: '3' })
      const rest = machine.summary.toSpliced(shard, 1)
      await machine.drop(`broker-a-${shard}`).settle()
      assert.deepEqual(machine.summary, rest)
      assert.match(machine.host.disk.listSync('/data/removed').join(), new RegExp(`^broker-a-${shard}-\\d+$`))
      for (const shards of ['3', '2', 'auto', undefined])
        assert.deepEqual(machine.start({ shards }).summary, rest)
      await machine.start({ shards: '4' }).settle()
      assert.deepEqual(machine.summary, [...rest, 'broker-a-3/ 3 shard-3'])
      assert.equal(machine.entry.members.length, 3)
    })

  it('says that a lower number has no effect after an operation', async (t) => {
    const machine = await started({ shards: '2' })
    await machine.add('b').settle()
    const { mock } = t.mock.method(machine.host.log, 'warn')
    for (const shards of ['auto', '3', '1']) machine.start({ shards })
    assert.equal(mock.callCount(), 1)
    assert.match(String(mock.calls[0]?.arguments), /--shards 1 has no effect: .*broker-a-1, b to/)
  })

  it('gives a member that returns between two reads a new store, and no folder with files', async () => {
    const machine = await started({ shards: '1' })
    await machine.add('b').settle()
    machine.host.disk.mkdirSync('/data/shard-2/commitlog')
    await machine.drop('b').add('b').settle()
    assert.deepEqual(machine.summary, ['broker-a-0/ 0 shard-0', 'b/ 1 shard-3'])
  })

  it('completes a removal after a crash, and moves the log folders too', async () => {
    const flags = { storePathCommitLog: '/log' }
    const machine = await started({ shards: '2' }, flags)
    const { disk } = machine.host
    disk.mkdirSync('/log/shard-1/segments')
    machine.stopping = new Promise(() => undefined)
    await machine.drop('broker-a-1').settle()
    assert.ok(disk.statSync('/data/shard-1'))
    machine.stopping = Promise.resolve()
    assert.equal(machine.start({ shards: '2' }, flags).summary.length, 1)
    await machine.settle()
    assert.deepEqual([disk.statSync('/data/shard-1'), disk.listSync('/log')], [undefined, ['removed']])
  })

  it('merges its command line with what has changed while it was down', async () => {
    const machine = await started({ shards: '2' })
    await machine.drop('broker-a-1').add('b').start({ shards: '3' }).settle()
    assert.deepEqual(machine.summary, ['broker-a-0/ 0 shard-0', 'broker-a-2/ 2 shard-2', 'b/ 1 shard-3'])
  })

  it('removes no member for a catalogue from an older backup', async () => {
    const machine = await started({ shards: '1' })
    const restored = new EntryLog()
    restored.applyPage(machine.log.pageAfter(0))
    await machine.add('b').settle()
    machine.log = restored
    await machine.settle()
    assert.deepEqual(
      [machine.summary.length, machine.entry.members.length, machine.entry.lastSerial],
      [2, 2, 1],
    )
  })

  it('stops its members when it was forgotten, and is recorded again only by a later start', async () => {
    const machine = await started({ shards: '2' }, RAFT)
    await machine.change((draft) => draft.delete(MACHINES, 'm'))
    await machine.start({ shards: '2' }, RAFT).settle()
    assert.deepEqual([machine.summary, machine.log.get(MACHINES, 'm')], [[], undefined])
    await machine.start({ shards: '2' }, RAFT).settle()
    assert.deepEqual(machine.entry.members, [])
  })

  it('takes its peers from the catalogue, and from dLegerPeers only after an edit', async () => {
    const machine = await started({ shards: '2' }, RAFT)
    const peers = (): unknown => machine.running.get('broker-a-1/n0/0')?.peers
    const members = [{ name: 'n2', address: '', peerAddress: 'c:10912', machine: 'c', zone: '' }]
    const group = { state: 'active', isRaft: true, takesTopics: true, members } as const
    await machine.change((draft) => draft.set(GROUPS, 'broker-a-1', group))
    await machine.settle()
    machine.start({ shards: '2' }, RAFT)
    assert.equal(peers(), 'n0-a:40921;n2-c:10912')
    machine.start({ shards: '2' }, { ...RAFT, dLegerPeers: 'n0-a:40911;n2-d:40911' })
    assert.equal(peers(), 'n0-a:40921;n2-d:40921')
  })

  it('runs its recorded members on a new disk, but not those of another machine with its name', async () => {
    const old = await started({ shards: '2' }, RAFT)
    await old.drop('broker-a-0').settle()
    for (const options of [{ joins: true }, { shards: '2' }]) {
      const machine = new TestMachine(old.log).start(options, RAFT)
      await machine.settle()
      assert.deepEqual(machine.summary, ['broker-a-1/n0 1 shard-1'])
    }
    const other = new TestMachine(old.log)
    other.site.host = 'z'
    await other.start({ joins: true }).settle()
    assert.deepEqual([other.summary, old.entry.host], [[], 'a'])
    assert.match(other.agent?.problem ?? '', /has the name m too/)
  })

  it('runs the members that were added to a single Raft member on a new disk too', async () => {
    const old = await started({}, RAFT)
    await old.add('b', 'n0', 'n0-a:40921;n1-b:40921').settle()
    const machine = new TestMachine(old.log).start({}, RAFT)
    await machine.settle()
    assert.deepEqual(machine.summary, ['broker-a/n0 0 ', 'b/n0 1 shard-1'])
    assert.equal(machine.entry.members.length, 2)
  })

  it('keeps the members of one group in one folder, and adds more with --replicas', async () => {
    const machine = await started({ replicas: '1' })
    await machine.add('b', 'n0').add('b', 'n1', 'n0-a:1;n1-a:2').settle()
    assert.deepEqual(machine.start({ replicas: '2' }).summary, [
      ...['broker-a/n0 0 replica-0', 'b/n0 1 shard-1/replica-0', 'b/n1 2 shard-1/replica-1'],
      ...['broker-a/n1 3 replica-1', 'b/n2 4 shard-1/replica-2'],
    ])
  })

  it('keeps a single broker in place as the first shard', async () => {
    const machine = await started({})
    assert.deepEqual(machine.start({ shards: '2' }).summary, ['broker-a/ 0 ', 'broker-a-1/ 1 shard-1'])
  })

  it('reports why a member cannot start, and keeps the state that an operation has written', async () => {
    const machine = await started({ joins: true })
    machine.failure = 'port in use'
    await machine
      .write({ ...machine.entry, state: 'draining' })
      .add('b')
      .settle()
    assert.deepEqual([machine.entry.state, machine.entry.members[0]?.problem], ['draining', 'port in use'])
  })
})
