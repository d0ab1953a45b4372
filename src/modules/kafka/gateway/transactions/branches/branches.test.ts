import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GROUPS } from '../../../../../protocol/catalogue/groups.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../../../../../protocol/model/names.ts'
import { isSharedCommit } from '../../../../../protocol/model/shared-commits.ts'
import { hasUnconfirmedBranches } from '../../../model/transaction-state.ts'
import { BranchStage, OWNERS } from '../../../test-kit/branch-stage.ts'
import { TestProducer } from '../../../test-kit/test-transactions.ts'
import { squeeze } from '../../../test-kit/transaction-stage.ts'
import { ErrorCode } from '../../codec/error-code.ts'
import { JoinGroup, SyncGroup } from '../../groups/member-calls.ts'
import { READ_SLOT_STATE } from '../../slots/slot-state-call.ts'
import { DeleteTopics } from '../../topics/delete-topics.ts'
import { FORWARD_OFFSETS } from '../forwarded-offsets.ts'
import { DescribeTransactions, ListTransactions } from '../list-transactions.ts'
import { ASK_OUTCOME, END, END_DURABLY, EXTEND, PREPARE, PREPARE_DURABLY } from './branch-calls.ts'

const { COORDINATOR_NOT_AVAILABLE, NONE, UNKNOWN_PRODUCER_ID } = ErrorCode

function lose({ cluster }: BranchStage, calls: readonly { code: number }[], lostWay = 'request'): void {
  cluster.intercept = ({ code, way }) => way === lostWay && calls.some((each) => each.code === code) && 'lost'
}

/** Holds up the next request of a kind. @returns delivers it */
function hold({ cluster }: BranchStage, call: { code: number }, target?: string): () => Promise<void> {
  let release: (() => void) | undefined
  cluster.intercept = ({ code, to }) =>
    code === call.code &&
    to === (target ?? to) &&
    !release &&
    new Promise<void>((resolve) => {
      release = resolve
    })
  return async () => {
    assert.ok(release)
    release()
    await cluster.clock.advance(50)
  }
}

describe('a Kafka transaction across groups', () => {
  it('commits and aborts records and offsets, and is listed once', async (t) => {
    const stage = await BranchStage.open(t)
    const { cluster, id, producer } = stage
    await stage.commit('one', 1)
    await stage.fill('two', 2)
    assert.deepEqual(
      await stage.read(),
      OWNERS.map(() => ['one', 'open']),
    )
    const { states } = await cluster.at('b').ask(DescribeTransactions, { transactionalIds: [id] })
    assert.deepEqual([...(states[0]?.topics[0]?.partitions ?? [])].sort(), [0, 1, 2])
    for (const owner of OWNERS)
      assert.equal((await cluster.at(owner).ask(ListTransactions, {})).states.length, owner === 'b' ? 1 : 0)
    assert.equal(await producer.end(false), NONE)
    await stage.commit('three', 3)
    assert.equal(await producer.end(true), NONE)
    await stage.expect(['one', 'three'], 3, 2000)
    assert.equal(
      [...cluster.stateOf('b').producerTransactions.all.values()].some(hasUnconfirmedBranches),
      false,
    )
  })

  it('needs no other group for the partitions of its coordinator', async (t) => {
    const stage = await BranchStage.open(t)
    const transactions = stage.cluster.stateOf('b').producerTransactions
    const { position } = transactions
    stage.cluster.intercept = () => 'lost'
    assert.deepEqual(
      [await stage.producer.add('out', [1]), await stage.send(1, 'one'), await stage.producer.end(true)],
      [NONE, NONE, NONE],
    )
    await stage.cluster.clock.advance(3000)
    assert.deepEqual(await stage.read(), [[], ['one'], []])
    assert.equal(transactions.position, position + 2)
  })

  it('has records by which a backup finds its commit at each group', async (t) => {
    const stage = await BranchStage.open(t)
    const showsCommit = async (owner: string): Promise<boolean> =>
      (await stage.cluster.at(owner).test.messages(PRODUCER_TRANSACTION_TOPIC))
        .slice(-1)
        .some(({ body }) => isSharedCommit(body))
    await stage.fill('one', 1)
    for (const owner of OWNERS) assert.equal(await showsCommit(owner), false)
    assert.equal(await stage.producer.end(true), NONE)
    await stage.expect(['one'], 1)
    for (const owner of OWNERS) assert.equal(await showsCommit(owner), true)
  })

  it('has producer ids that no other group gives out [sweep]', async (t) => {
    const { cluster } = await BranchStage.open(t)
    const ids = OWNERS.map((owner) => cluster.stateOf(owner)).flatMap(({ peers, producerIds }) =>
      Array.from({ length: 3000 }, () => producerIds.nextProducerId(peers)),
    )
    assert.equal(new Set(ids).size, 9000)
  })

  it('fences its producer at all groups, after a timeout and for a successor', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.fill('one', 1)
    await stage.expect([], -1, 60_100)
    assert.equal(await stage.send(0, 'late'), ErrorCode.INVALID_PRODUCER_EPOCH)
    assert.equal(await stage.producer.init(), NONE)
    await stage.fill('two', 2)
    assert.equal(await new TestProducer(stage.producer.ask, stage.id).init(), NONE)
    assert.equal(await stage.send(2, 'late'), ErrorCode.INVALID_PRODUCER_EPOCH)
    await stage.expect([], -1)
  })

  for (const afterMs of [0, 60_100])
    it(`gets no successor after ${afterMs} ms while a group may take its records [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      const successor = new TestProducer(stage.producer.ask, stage.id)
      await stage.fill('one', 1)
      lose(stage, [END, ASK_OUTCOME, END_DURABLY])
      await stage.cluster.clock.advance(afterMs)
      assert.equal(await successor.init(), COORDINATOR_NOT_AVAILABLE)
      await stage.cluster.restart('b', 'kill')
      await stage.moveTo('c')
      assert.equal(await successor.init(), COORDINATOR_NOT_AVAILABLE)
      lose(stage, [END, ASK_OUTCOME])
      assert.equal(await stage.repeated(() => successor.init()), NONE)
      for (const partition of OWNERS.keys()) assert.notEqual(await stage.send(partition, 'late'), NONE)
      await stage.expect([], -1)
    })

  it('gets a successor without the groups that have confirmed its timeout', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.fill('one', 1)
    await stage.expect([], -1, 62_000)
    stage.cluster.crash('c')
    assert.equal(await stage.producer.init(), NONE)
  })

  it('logs no warning if the last commit is settled during its votes [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    const { cluster } = stage
    const warn = t.mock.method(cluster.at('b').test.host.log, 'warn')
    await stage.commit('one', 1)
    cluster.intercept = ({ code, way }) =>
      [PREPARE.code, END_DURABLY.code].includes(code) &&
      way === 'request' &&
      cluster.at('b').test.broker.scope.sleep(500)
    await cluster.clock.advance(1200)
    await stage.fill('two', 2)
    assert.equal(await stage.producer.end(true), NONE)
    await stage.expect(['one', 'two'], 2, 2000)
    assert.equal(warn.mock.callCount(), 0)
  })

  for (const hasAborted of [false, true])
    it(`${hasAborted ? 'loses' : 'keeps'} its producer id if a participant has lost ${hasAborted ? 'all' : 'nothing'} of its epoch [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      const { cluster, producer } = stage
      await stage.commit('one', 1)
      await cluster.clock.advance(6000)
      assert.equal(await producer.init(), NONE)
      if (hasAborted) {
        await producer.add('out', [2])
        assert.deepEqual([await stage.send(2, 'two'), await producer.end(false)], [NONE, NONE])
      }
      await cluster.restart('c', 'lost')
      assert.equal(
        await stage.repeated(() => producer.add('out', [2])),
        hasAborted ? UNKNOWN_PRODUCER_ID : NONE,
      )
    })

  for (const isBeginningKept of [false, true])
    it(`is aborted if a participant has lost ${isBeginningKept ? 'a record' : 'its whole branch'}`, async (t) => {
      const stage = await BranchStage.open(t)
      const { cluster, producer } = stage
      await producer.add('out', [2])
      if (isBeginningKept) await cluster.clock.advance(1000)
      await stage.fill('one', 1)
      await cluster.restart('c', 'lost')
      assert.equal(await stage.send(2, 'more'), ErrorCode.INVALID_TXN_STATE)
      assert.equal(await stage.repeated(() => producer.end(true)), UNKNOWN_PRODUCER_ID)
      assert.deepEqual([await producer.end(false), await producer.init()], [NONE, NONE])
      await stage.commit('two', 2)
      await stage.expect(['two'], 2)
    })

  it('gets a new producer id if a participant has lost the aborted one before it [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    const { cluster, producer } = stage
    await stage.commit('one', 1)
    await stage.fill('two', 2)
    assert.equal(await producer.end(false), NONE)
    await cluster.restart('c', 'lost')
    assert.equal(await stage.repeated(() => producer.add('out', [2])), UNKNOWN_PRODUCER_ID)
    assert.deepEqual([await producer.end(false), await producer.init()], [NONE, NONE])
    await stage.commit('three', 3)
    await stage.expect(['one', 'three'], 3)
  })

  it('keeps its producer id in the epoch after a branch that a promoted slave has spared [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.fill('one', 1)
    const { producerIds, producerTransactions } = stage.cluster.stateOf('c')
    producerIds.retire(producerIds.nextStamp(), [...producerTransactions.all.values()])
    assert.equal(await stage.producer.init(), NONE)
    await stage.commit('two', 2)
    await stage.expect(['two'], 2)
  })

  it('ends the branches that its coordinator has lost [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.fill('one', 1)
    lose(stage, [PREPARE], 'response')
    assert.equal(await stage.producer.end(true), COORDINATOR_NOT_AVAILABLE)
    await stage.cluster.restart('b', 'lost')
    await stage.expect([], -1, 3000)
  })

  for (const lost of [[], [END], [END, ASK_OUTCOME], [END, END_DURABLY]])
    it(`stays committed after a power loss of all, without the calls [${lost.map(({ code }) => code)}] [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      await stage.commit('one', 1)
      await stage.fill('two', 2)
      lose(stage, lost)
      assert.equal(await stage.producer.end(true), NONE)
      await stage.cluster.clock.advance(20)
      for (const owner of OWNERS) stage.cluster.crash(owner, 'lost')
      for (const owner of OWNERS) await stage.cluster.start(owner)
      await stage.expect(['one', 'two'], 2, 3000)
    })

  it('is durable at its response with SYNC_FLUSH [sweep]', async (t) => {
    const stage = await BranchStage.open(t, { store: { flushDiskType: 'SYNC_FLUSH' } })
    lose(stage, [PREPARE_DURABLY, END])
    await stage.commit('one', 1)
    for (const owner of OWNERS) await stage.cluster.restart(owner, 'lost')
    await stage.expect(['one'], 1, 3000)
  })

  for (const owner of OWNERS)
    it(`is lost only as a whole if ${owner} loses power between the response and the syncs [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      lose(stage, [PREPARE_DURABLY])
      await stage.commit('one', 1)
      await stage.cluster.restart(owner, 'lost')
      lose(stage, [])
      await stage.expect([], -1, 3000)
      assert.equal(await stage.producer.add('out', [1]), UNKNOWN_PRODUCER_ID)
    })

  it('is not aborted after its response by a timeout, a successor, a move or a kill [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    lose(stage, [PREPARE_DURABLY])
    await stage.commit('one', 1)
    assert.equal(await stage.send(1, 'late'), ErrorCode.INVALID_TXN_STATE)
    assert.equal(await new TestProducer(stage.producer.ask, stage.id).init(), COORDINATOR_NOT_AVAILABLE)
    await stage.cluster.clock.advance(70_000)
    await stage.moveTo('c')
    for (const owner of OWNERS) await stage.cluster.restart(owner, 'kill')
    lose(stage, [])
    await stage.expect(['one'], 1, 5000)
  })

  it('commits while the disks of its groups are full [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.fill('one', 1)
    for (const owner of OWNERS) await squeeze(stage.cluster.at(owner).test, 500_000)
    assert.equal(await stage.producer.end(true), NONE)
    await stage.expect(['one'], 1)
  })

  it('writes nothing at other groups while the disk of its coordinator is full [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.commit('one', 1)
    await stage.expect(['one'], 1, 3000)
    await squeeze(stage.cluster.at('b').test, 500_000)
    const { log } = stage.cluster.at('a').test.broker.store
    const { end } = log
    assert.equal(
      await stage.repeated(() => stage.producer.add('out', [0])),
      ErrorCode.COORDINATOR_NOT_AVAILABLE,
    )
    assert.equal(log.end, end)
    assert.equal(await stage.producer.end(false), NONE)
  })

  it('drops the offsets of a topic that is deleted after the vote [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    lose(stage, [PREPARE_DURABLY])
    await stage.commit('one', 1)
    await stage.cluster.at('a').ask(DeleteTopics, { topics: [{ name: 'in' }], timeoutMs: 5000 }, 6)
    lose(stage, [])
    await stage.expect(['one'], -1, 3000)
  })

  for (const removed of ['b', 'c'])
    it(`is aborted when ${removed} is removed before the commit [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      const { cluster, producer } = stage
      await stage.fill('one', 1)
      lose(stage, [PREPARE], 'response')
      await producer.end(true)
      cluster.crash(removed)
      await cluster.catalogue.run(
        cluster.at('a').test.broker.catalogue.change((draft) => draft.delete(GROUPS, removed)),
      )
      await cluster.clock.advance(5000)
      assert.notEqual(await producer.end(true), NONE)
      await cluster.clock.advance(50)
      assert.deepEqual(await stage.read(OWNERS.filter((owner) => owner !== removed)), [[], []])
      assert.equal(await producer.init(), NONE)
    })

  it('refuses offsets if a generation has begun while they were on their way [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    const { cluster, group, producer } = stage
    const member = cluster.at('c')
    const join = {
      groupId: group,
      sessionTimeoutMs: 30_000,
      protocolType: 'test',
      protocols: [{ name: 'any' }],
    }
    const { generation, memberId } = await member.ask(JoinGroup, join, 0)
    await member.ask(SyncGroup, { groupId: group, generation, memberId }, 0)
    await producer.addGroup(group)
    const commit = () => producer.commitOffset(group, 'in', 1, { generation, memberId })
    assert.equal(await commit(), NONE)
    const other = await member.connect()
    cluster.intercept = ({ code, way }) =>
      code === FORWARD_OFFSETS.code && way === 'request' && other.ask(JoinGroup, { ...join, memberId }, 0)
    assert.equal(await commit(), ErrorCode.ILLEGAL_GENERATION)
  })

  it('times out without its coordinator only before the vote [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    const { cluster } = stage
    await stage.fill('one', 1)
    cluster.intercept = ({ code, to }) => code === PREPARE.code && to === 'a' && 'lost'
    assert.equal(await stage.producer.end(true), COORDINATOR_NOT_AVAILABLE)
    assert.equal(await stage.send(2, 'late'), ErrorCode.INVALID_TXN_STATE)
    cluster.crash('b')
    await cluster.clock.advance(70_000)
    assert.deepEqual(await stage.read(['a', 'c']), [[], ['open']])
    await cluster.start('b')
    await stage.expect([], -1, 7000)
  })
})

describe('a Kafka transaction across groups, with late calls and moves', () => {
  for (const call of [EXTEND, FORWARD_OFFSETS, PREPARE, END])
    it(`ignores call ${call.code} of an earlier transaction [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      const { group, producer } = stage
      const deliver = hold(stage, call)
      for (const ask of [
        () => producer.add('out', [0]),
        () => producer.addGroup(group),
        () => producer.commitOffset(group, 'in', 1),
        () => producer.end(true),
      ])
        assert.equal(await stage.repeated(ask), NONE)
      await stage.fill('two', 2)
      await deliver()
      assert.deepEqual(
        await stage.read(),
        OWNERS.map(() => ['open']),
      )
      assert.equal(await producer.end(true), NONE)
      await stage.expect(['two'], 2)
    })

  for (const lostCount of [0, 2])
    it(`keeps its last offsets when a failed call arrives late, after ${lostCount} lost responses [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      const commitOffset = (offset: number) => stage.producer.commitOffset(stage.group, 'in', offset)
      await stage.fill('one', 1)
      lose(stage, [EXTEND], 'response')
      for (let count = 0; count < lostCount; count++) assert.notEqual(await commitOffset(2), NONE)
      const deliver = hold(stage, EXTEND)
      assert.notEqual(await commitOffset(2), NONE)
      assert.equal(await commitOffset(3), NONE)
      await deliver()
      assert.equal(await stage.producer.end(true), NONE)
      await stage.expect(['one'], 3)
    })

  it('can be aborted after a beginning whose response was lost', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.commit('one', 1)
    lose(stage, [EXTEND], 'response')
    assert.equal(await stage.producer.add('out', [0]), COORDINATOR_NOT_AVAILABLE)
    assert.equal(await stage.producer.end(false), NONE)
    lose(stage, [])
    await stage.commit('two', 2)
    await stage.expect(['one', 'two'], 2)
  })

  it('stays open while its coordinator moves, and takes undelivered commits along [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.fill('one', 1)
    for (const target of ['a', 'b', 'c']) {
      await stage.moveTo(target)
      assert.equal(stage.ownerOf(stage.id), target)
      await stage.cluster.restart('b', 'kill')
    }
    await stage.fill('two', 2)
    lose(stage, [END, ASK_OUTCOME, END_DURABLY])
    assert.equal(await stage.producer.end(true), NONE)
    await stage.moveTo('a')
    lose(stage, [])
    assert.equal(await stage.producer.end(true), NONE)
    await stage.commit('three', 3)
    await stage.expect(['one', 'two', 'three'], 3)
  })

  for (const owner of ['b', 'c'])
    it(`does not forget a loss at ${owner} when its coordinator moves from b to c [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      await stage.fill('one', 1)
      await stage.cluster.restart(owner, 'lost')
      await stage.moveTo('c')
      assert.equal(await stage.producer.end(true), UNKNOWN_PRODUCER_ID)
      await stage.expect([], -1, 7000)
    })

  for (const [partition, isCommit] of [
    [0, false],
    [0, true],
    [2, true],
  ] as const)
    it(`fences ${isCommit ? 'a commit' : 'an addition'} after a timeout at ${OWNERS[partition]} during a move to c [sweep]`, async (t) => {
      const stage = await BranchStage.open(t)
      const { cluster, id, producer } = stage
      await producer.add('out', [partition])
      await stage.send(partition, 'one')
      await cluster.clock.advance(58_000)
      const deliver = hold(stage, READ_SLOT_STATE, 'b')
      await stage.moveTo('c')
      await cluster.clock.advance(3500)
      const statusAt = (owner: string) => cluster.stateOf(owner).producerTransactions.all.get(id)?.status
      assert.deepEqual([statusAt('b'), statusAt(OWNERS[partition])], ['open', 'aborted'])
      await deliver()
      assert.equal(stage.ownerOf(id), 'c')
      const code = await stage.repeated(() => (isCommit ? producer.end(true) : producer.add('in', [0])))
      assert.equal(code, ErrorCode.PRODUCER_FENCED)
      assert.equal(await producer.init(), NONE)
      await stage.commit('two', 2)
      await stage.expect(['two'], 2)
    })

  it('commits after its coordinator has moved away from a full disk [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    await stage.fill('one', 1)
    await squeeze(stage.cluster.at('b').test, 500_000)
    await stage.moveTo('c')
    assert.equal(stage.ownerOf(stage.id), 'c')
    assert.equal(await stage.producer.end(true), NONE)
    await stage.expect(['one'], 1)
  })

  it('is not aborted by a participant that starts with a part of the catalogue [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    const { cluster } = stage
    lose(stage, [END, ASK_OUTCOME, END_DURABLY])
    await stage.commit('one', 1)
    await cluster.clock.advance(50)
    await cluster.stop('a')
    cluster.cutCatalogue('c')
    await cluster.restart('c')
    await cluster.clock.advance(125_000)
    const isServed = cluster.stateOf('c').slots.isServed(stage.id)
    lose(stage, [])
    await cluster.start('a')
    await stage.expect(['one'], 1, 3000)
    assert.deepEqual([isServed, cluster.stateOf('c').slots.isServed(stage.group)], [false, true])
  })

  it('is not declared lost by a former Raft leader', async (t) => {
    const { cluster, id } = await BranchStage.open(t)
    const { broker } = cluster.at('c').test
    const committed = (): Promise<void> => new Promise(() => undefined)
    broker.replication = { isMasterUp: true, status: () => assert.fail(), committed }
    const voting = cluster.stateOf('b').peers.call('c', PREPARE, { id, term: 1, stamp: 1, sequence: 1 }, 1000)
    await assert.rejects(cluster.catalogue.run(voting), { kind: 'timeout' })
    broker.replication = undefined
  })

  it('keeps a producer fenced whose id is from an earlier coordinator [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    const { cluster, id, producer } = stage
    await stage.commit('one', 1)
    await cluster.clock.advance(3000)
    await cluster.restart('b', 'lost')
    assert.equal(await producer.init(), NONE)
    await cluster.clock.advance(3000)
    await cluster.restart('b', 'lost')
    await stage.moveTo('c')
    assert.equal(await new TestProducer(producer.ask, id).init(), NONE)
    await cluster.clock.advance(3000)
    await cluster.restart('c', 'lost')
    assert.equal(await stage.repeated(() => producer.init()), ErrorCode.PRODUCER_FENCED)
  })

  it('keeps a vote when the rows of a cancelled move arrive late [sweep]', async (t) => {
    const stage = await BranchStage.open(t)
    const [source, target] = ['b', 'c'].map((owner) =>
      stage.cluster.stateOf(owner).slots.slotStates.get('transactions'),
    )
    const rows = [...(source?.exportRows(() => true) ?? [])]
    lose(stage, [END])
    await stage.commit('one', 1)
    await assert.rejects(
      stage.cluster.catalogue.run(Promise.resolve(target?.importRows(rows, 'b'))),
      /cancelled/,
    )
    await stage.expect(['one'], 1, 2000)
  })
})
