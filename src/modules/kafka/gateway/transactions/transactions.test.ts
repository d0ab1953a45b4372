import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Principal } from '../../../../auth/principal.ts'
import { readFile, replaceFileSync } from '../../../../base/atomic-file.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { EPOCH_MAX } from '../../model/transaction-state.ts'
import { itInBothForms } from '../../test-kit/both-forms.ts'
import { BranchStage } from '../../test-kit/branch-stage.ts'
import { fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestProducer } from '../../test-kit/test-transactions.ts'
import { commit, fill, Stage, squeeze } from '../../test-kit/transaction-stage.ts'
import { ApiVersions } from '../api-versions.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { JoinGroup, LeaveGroup, SyncGroup } from '../groups/member-calls.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { FindCoordinator } from '../topics/cluster-calls.ts'
import { AddPartitionsToTxn } from './add-to-transaction.ts'
import { DescribeProducers } from './describe-producers.ts'
import { EndTxn } from './end-transaction.ts'
import { InitProducerId } from './init-producer-id.ts'
import { DescribeTransactions, ListTransactions } from './list-transactions.ts'
import { OFFSETS_MS_MAX } from './stuck-producers.ts'

const { NONE } = ErrorCode
const HOUR_MS = 3_600_000

describe('Producer ids', () => {
  it('rise after a restart with a clock that was set back, and after the loss of their table', async (t) => {
    const stage = await Stage.open(t)
    const first = (await stage.producer('')).producerId
    stage.crash('kill')
    const { host, store } = stage.options
    const early = { ...testHost(stage.disk, new VirtualClock(TEST_START_MS - HOUR_MS)), bootId: host?.bootId }
    const test = ModuleFixture.open({ features: [kafkaState], host: early, store: store ?? {} })
    assert.ok(test.broker.feature(kafkaState).producerIds.nextStamp() > first)
    const other = await Stage.open(t)
    await other.kafka.test.clock.advance(1)
    assert.ok((await other.producer('')).producerId > first)
    stage.disk.crash()
  })

  it('come from a follower too, which changes no table and coordinates nothing', async (t) => {
    const stage = await Stage.open(t)
    stage.kafka.cluster.isLeader = false
    const { table } = stage.kafka.test.broker.feature(kafkaState).producerIds
    const before = [...table.all]
    const ids = [await stage.producer(''), await stage.producer('')].map(({ producerId }) => producerId)
    assert.ok(ids[0] !== ids[1] && ids.every((id) => Number.isSafeInteger(id) && id > 2 ** 52))
    assert.deepEqual([...table.all], before)
    assert.equal(await new TestProducer(stage.asking(), 'tx').init(), ErrorCode.NOT_COORDINATOR)
  })
})

describe('Kafka transactions', () => {
  it('keep all bits of an offset, also across crashes', async (t) => {
    const stage = await Stage.open(t)
    const [producer, offset] = [await stage.producer(), 2n ** 62n + 1n]
    await fill(producer, 'a', 3)
    assert.equal(await producer.commitOffset('g', 'in', offset), ErrorCode.NONE)
    await stage.restart('kill')
    assert.equal(await producer.end(true), ErrorCode.NONE)
    await stage.restart('kill')
    assert.equal(await stage.offset(), offset)
  })

  it('log a refusal, unless the client only has to find its coordinator [sweep]', async (t) => {
    const { cluster, id, producer } = await BranchStage.open(t)
    const other = cluster.at('a')
    const logs = new Set([other, cluster.at('b')].map(({ test }) => test.host.log))
    const warnings = [...logs].map((log) => t.mock.method(log, 'warn').mock)
    const logged = (): unknown[] => warnings.flatMap(({ calls }) => calls.map((call) => call.arguments[1]))
    const stray = new TestProducer(async (api, request, codeOf) => codeOf(await other.ask(api, request)), id)
    assert.equal(await stray.init(), ErrorCode.NOT_COORDINATOR)
    assert.deepEqual(logged(), [])
    assert.equal(await producer.end(true), ErrorCode.INVALID_TXN_STATE)
    assert.deepEqual(logged(), ['refused a request of a Kafka transaction'])
  })

  for (const cause of ['a successor', 'a timeout'])
    it(`report a fenced producer as such while the abort by ${cause} waits for its copies`, async (t) => {
      const stage = await Stage.open(t)
      const { broker, clock } = stage.kafka.test
      const producer = await stage.producer()
      await fill(producer, 'a', 3)
      const other = await stage.kafka.connect()
      broker.store.copyRule = { waits: true, stored: () => undefined }
      if (cause === 'a timeout') await clock.advance(producer.timeoutMs)
      else void other.ask(InitProducerId, { transactionalId: 'tx', transactionTimeoutMs: 1000 })
      await clock.advance(100)
      assert.equal(await producer.send('out', 0, ['late']), ErrorCode.INVALID_PRODUCER_EPOCH)
      broker.store.confirm(broker.store.log.end)
      await stage.expect([], -1)
    })

  itInBothForms('show records and offsets at a commit, and never after an abort', async (t, form) => {
    const stage = await Stage.open(t)
    stage.kafka.useForm(form)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    assert.deepEqual(await stage.read(), { values: [[], []], isOpen: true })
    assert.deepEqual([await stage.offset(), await stage.offset(false)], ['unstable', -1])
    assert.deepEqual([await producer.end(true), await producer.end(true)], [NONE, NONE])
    assert.equal(await producer.end(false), ErrorCode.INVALID_TXN_STATE)
    await fill(producer, 'b', 5)
    assert.deepEqual([await producer.end(false), await producer.end(false)], [NONE, NONE])
    assert.equal(await producer.end(true), ErrorCode.INVALID_TXN_STATE)
    await stage.expect(['a'], 3)
    assert.equal(stage.kafka.test.broker.store.queues.existing('out', 0)?.maxOffset, 4)
  })

  it('fence the old producer with the code of its version, and abort its transaction', async (t) => {
    const stage = await Stage.open(t)
    const old = await stage.producer()
    await fill(old, 'a', 3)
    await commit(await stage.producer(), 'b', 4)
    const { INVALID_PRODUCER_EPOCH: OLD, PRODUCER_FENCED: FENCED } = ErrorCode
    const codes = async (): Promise<unknown[]> => [
      ...[await old.add('out', [0]), await old.addGroup('g'), await old.end(true), await old.init()],
      ...[await old.send('out', 0, ['z']), await old.commitOffset('g', 'in', 9)],
    ]
    assert.deepEqual(await codes(), [FENCED, FENCED, FENCED, FENCED, OLD, OLD])
    Object.assign(stage.versions, { AddPartitionsToTxn: 1, AddOffsetsToTxn: 1, EndTxn: 1, InitProducerId: 3 })
    assert.deepEqual(await codes(), [OLD, OLD, OLD, OLD, OLD, OLD])
    await stage.expect(['b'], 4)
  })

  it('take the producer id 0 as none, so that a second such producer fences the first', async (t) => {
    const stage = await Stage.open(t)
    const [first, second] = [new TestProducer(stage.asking(), 'tx'), new TestProducer(stage.asking(), 'tx')]
    for (const producer of [first, second]) Object.assign(producer, { producerId: 0, producerEpoch: 0 })
    assert.equal(await first.init(), NONE)
    await fill(first, 'a', 3)
    assert.equal(await second.init(), NONE)
    assert.deepEqual([second.producerId, second.producerEpoch], [first.producerId, first.producerEpoch + 1])
    assert.equal(await first.end(true), ErrorCode.PRODUCER_FENCED)
    await commit(second, 'b', 4)
    await stage.expect(['b'], 4)
  })

  it('give a producer that names its epoch the next one, once, and a new id after the last', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    const { producerId } = producer
    await fill(producer, 'a', 3)
    for (let repeated = 0; repeated < 2; repeated++) {
      producer.producerEpoch = 0
      assert.deepEqual([await producer.init(), producer.producerEpoch], [NONE, 1])
    }
    const transactions = stage.kafka.test.broker.feature(kafkaState).producerTransactions
    const state = transactions.all.get('tx')
    assert.ok(state)
    producer.producerEpoch = EPOCH_MAX - 1
    await stage.kafka.settled(transactions.change({ ...state, epoch: EPOCH_MAX - 1 }))
    await fill(producer, 'b', 4)
    assert.deepEqual([await producer.init(), producer.producerEpoch], [NONE, 0])
    assert.ok(producer.producerId > producerId)
    await commit(producer, 'c', 5)
    await stage.expect(['c'], 5)
  })

  it('abort and fence at the timeout, after which the producer may go on with a new epoch', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    await stage.kafka.test.clock.advance(59_000)
    assert.equal((await stage.read()).isOpen, true)
    await stage.kafka.test.clock.advance(1000)
    await stage.expect([], -1)
    assert.equal(await producer.end(true), ErrorCode.PRODUCER_FENCED)
    assert.equal(await producer.init(), NONE)
    await commit(producer, 'b', 4)
    await stage.expect(['b'], 4)
  })

  it('give no offset to a topic that was deleted and created again', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    stage.kafka.test.broker.deletions.deleteTopic('in')
    stage.kafka.test.topic('in', 1)
    await stage.kafka.test.clock.advance(1)
    assert.equal(await producer.end(true), ErrorCode.PRODUCER_FENCED)
    await stage.expect([], -1)
  })

  it('forget an id after seven days, however the clock is set', async (t) => {
    const stage = await Stage.open(t)
    await stage.producer()
    const { broker, clock } = stage.kafka.test
    const transactions = broker.feature(kafkaState).producerTransactions
    const knownAfter = async (ms: number): Promise<boolean> => {
      // the time passes without the broker's timers
      transactions.clockSet(-ms)
      await clock.advance(60_000)
      return transactions.all.has('tx')
    }
    clock.setWallMs(clock.nowMs() + 400 * 24 * HOUR_MS)
    assert.deepEqual([await knownAfter(167 * HOUR_MS), await knownAfter(HOUR_MS)], [true, false])
  })

  it('refuse what would leave a transaction without an end', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    const { INVALID_TXN_STATE: STATE } = ErrorCode
    assert.deepEqual([await producer.send('out', 0, ['a']), await producer.end(true)], [STATE, STATE])
    const topics = [{ name: 'out', partitions: [0, 2] }]
    const response = await stage.kafka.ask(AddPartitionsToTxn, { ...producer, topics })
    assert.deepEqual(
      response.topics[0]?.partitions.map(({ errorCode }) => errorCode),
      [ErrorCode.OPERATION_NOT_ATTEMPTED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    )
    assert.equal(await producer.add('out', [1]), NONE)
    assert.deepEqual(
      [await producer.send('out', 0, ['a']), await producer.commitOffset('g', 'in', 1)],
      [STATE, STATE],
    )
    await producer.end(true)
    assert.equal(await producer.send('out', 1, ['a']), STATE)
    producer.producerId++
    assert.equal(await producer.add('out', [0]), ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    await stage.expect([], -1)
  })

  it('refuse invalid ids and timeouts', async (t) => {
    const { kafka } = await Stage.open(t)
    const codeOf = async (transactionalId: string, transactionTimeoutMs: number): Promise<number> =>
      (await kafka.ask(InitProducerId, { transactionalId, transactionTimeoutMs })).errorCode
    const { INVALID_REQUEST, INVALID_TRANSACTION_TIMEOUT: TIMEOUT } = ErrorCode
    assert.deepEqual(
      [
        await codeOf('', 1),
        await codeOf('x'.repeat(1001), 1),
        await codeOf('a', 0),
        await codeOf('a', 900_001),
      ],
      [INVALID_REQUEST, INVALID_REQUEST, TIMEOUT, TIMEOUT],
    )
    assert.equal(await codeOf('a "b"\n\u{1F600}', 900_000), NONE)
  })

  it('take offsets only from the present generation of a group', async (t) => {
    const stage = await Stage.open(t)
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
    const join = { groupId: 'g', sessionTimeoutMs: 30_000, protocolType: 'other', protocols }
    const { generation, memberId } = await stage.kafka.ask(JoinGroup, join, 2)
    const producer = await stage.producer()
    await producer.addGroup('g')
    assert.deepEqual(
      [
        await producer.commitOffset('g', 'in', 1, { generation: generation + 1, memberId }),
        await producer.commitOffset('g', 'in', 2, { generation, memberId: 'gone' }),
        await producer.commitOffset('g', 'in', 3, { generation, memberId }),
        await producer.commitOffset('g', 'in', 4, { generation, memberId, metadata: 'x'.repeat(4097) }),
      ],
      [ErrorCode.ILLEGAL_GENERATION, ErrorCode.UNKNOWN_MEMBER_ID, NONE, ErrorCode.OFFSET_METADATA_TOO_LARGE],
    )
    await producer.end(true)
    assert.equal(await stage.offset(), 3)
  })

  it('do not let a late request of an older connection end the next transaction', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    const [older, newer] = [await stage.kafka.connect(), await stage.kafka.connect()]
    producer.ask = stage.asking(newer)
    await commit(producer, 'a', 3)
    await fill(producer, 'b', 4)
    producer.ask = stage.asking(older)
    await assert.rejects(producer.end(true), /closed/)
    assert.deepEqual(await stage.read(), { values: [['a'], ['a']], isOpen: true })
  })

  it('need the permission Pub for the id as a group, and those for topics and groups', async (t) => {
    const rights = new Set(['Pub Group:app%1'])
    const user: Principal = {
      ...{ name: 'app', secret: 'pw', isSuper: false, refusal: () => undefined },
      mayDo: ({ anyOf, resource }) =>
        anyOf.some((action) => rights.has(`${action} ${resource.type}:${resource.name}`)),
      verdict: () => assert.fail('only for people'),
    }
    const stage = await Stage.open(t, 'ASYNC_FLUSH', { principal: () => user })
    await stage.kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await stage.kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0app\0pw') })
    const { GROUP_AUTHORIZATION_FAILED: GROUP, TOPIC_AUTHORIZATION_FAILED: TOPIC } = ErrorCode
    const ID = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    assert.equal(await new TestProducer(stage.asking(), 'other').init(), ID)
    const producer = await stage.producer('app.1')
    assert.deepEqual([await producer.add('out', [0]), await producer.addGroup('g')], [TOPIC, GROUP])
    rights.add('Pub Topic:out').add('Sub Group:g')
    assert.deepEqual([await producer.add('out', [0]), await producer.addGroup('g')], [NONE, NONE])
    assert.equal(await producer.commitOffset('g', 'in', 1), TOPIC)
    rights.delete('Pub Group:app%1')
    assert.deepEqual([await producer.send('out', 0, ['a']), await producer.end(true)], [ID, ID])
    assert.deepEqual((await stage.kafka.ask(ListTransactions, {})).states, [])
  })

  it('are listed and described', async (t) => {
    const stage = await Stage.open(t)
    const { kafka } = stage
    await commit(await stage.producer('done'), 'a', 1)
    const producer = await stage.producer()
    const { producerId } = producer
    await fill(producer, 'b', 2)
    const listed = await kafka.ask(ListTransactions, { states: ['Ongoing', 'Odd'] })
    assert.deepEqual(listed.states, [{ transactionalId: 'tx', producerId, state: 'Ongoing' }])
    assert.deepEqual(listed.unknownStates, ['Odd'])
    assert.deepEqual((await kafka.ask(ListTransactions, { durationMsMin: 10_000 })).states, [])
    const { states } = await kafka.ask(DescribeTransactions, { transactionalIds: ['tx', 'done', 'none'] })
    assert.deepEqual(
      states.map(({ errorCode, state, topics }) => [errorCode, state, topics]),
      [
        [NONE, 'Ongoing', [{ name: 'out', partitions: [0, 1] }]],
        [NONE, 'CompleteCommit', []],
        [ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, '', []],
      ],
    )
    const { topics } = await kafka.ask(DescribeProducers, { topics: [{ name: 'out', partitions: [0] }] })
    const found = topics[0]?.partitions[0]?.producers.find((each) => each.producerId === producerId)
    assert.deepEqual([found?.lastSequence, found?.transactionOffset], [0, 2])
  })
})

describe('Kafka transactions after a crash', () => {
  for (const [how, flush] of [
    ['kill', 'ASYNC_FLUSH'],
    ['lost', 'SYNC_FLUSH'],
  ] as const)
    itInBothForms(`go on if nothing acknowledged is lost: ${how}, ${flush}`, async (t, form) => {
      const stage = await Stage.open(t, flush)
      stage.kafka.useForm(form)
      const producer = await stage.producer()
      await commit(producer, 'a', 3)
      await fill(producer, 'b', 5)
      await stage.restart(how)
      assert.deepEqual([await stage.offset(false), await stage.offset()], [3, 'unstable'])
      assert.equal(await producer.end(true), NONE)
      await stage.expect(['a', 'b'], 5)
    })

  it('take no offsets of a generation that had ended before a power loss', async (t) => {
    const stage = await Stage.open(t, 'SYNC_FLUSH')
    const producer = await stage.producer()
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
    const join = { groupId: 'g', sessionTimeoutMs: 30_000, protocolType: 'other', protocols }
    const { generation, memberId } = await stage.kafka.ask(JoinGroup, join, 2)
    await stage.kafka.ask(SyncGroup, { groupId: 'g', generation, memberId })
    await stage.kafka.test.clock.advance(6000)
    await stage.kafka.ask(LeaveGroup, { groupId: 'g', memberId }, 1)
    await stage.restart('lost')
    await producer.addGroup('g')
    assert.equal(
      await producer.commitOffset('g', 'in', 1, { generation, memberId }),
      ErrorCode.UNKNOWN_MEMBER_ID,
    )
  })

  itInBothForms(
    'are complete or absent wherever a kill cuts the write of a commit [sweep]',
    async (t, form) => {
      const results = new Set<number>()
      for (const share of [0.2, 0.55, 0.7, 0.85, 1]) {
        const stage = await Stage.open(t)
        stage.kafka.useForm(form)
        const producer = await stage.producer()
        await fill(producer, 'a', 3)
        stage.disk.crashAt(stage.disk.opCount, share)
        const { client, test } = stage.kafka
        client.tell(EndTxn, { ...producer, isCommit: true })
        // what the dead process still tries fails
        await Promise.allSettled([test.clock.advanceUntil(() => stage.disk.hasCrashed, 1000)])
        await stage.restart('kill')
        const { values } = await stage.read()
        const count = values[0]?.length ?? 0
        results.add(count)
        await stage.expect(count > 0 ? ['a'] : [], count > 0 ? 3 : -1)
      }
      assert.equal(results.size, 2)
    },
  )

  it('show no early end to a consumer while the broker replays their marks', async (t) => {
    const stage = await Stage.open(t)
    await commit(await stage.producer(), 'a', 3)
    const { producers } = stage.kafka.test.broker
    let replayed = (): void => undefined
    t.mock.method(producers, 'isKnown', () => false)
    t.mock.method(producers, 'stableEnd', () => 0)
    t.mock.method(
      producers,
      'whenKnown',
      () =>
        new Promise<void>((resolve) => {
          replayed = resolve
        }),
    )
    const reading = stage.kafka.client.ask(Fetch, fetchOf('out', [0], { isolationLevel: 1 }))
    await stage.kafka.test.clock.advance(100)
    t.mock.restoreAll()
    replayed()
    assert.equal(partitionsOf(await stage.kafka.settled(reading))[0]?.lastStableOffset, 2)
  })

  it('take back offsets that the journal has kept and the log has lost [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await commit(producer, 'a', 3)
    await fill(producer, 'b', 5)
    stage.sync('/store/commitlog')
    await producer.end(true)
    await commit(producer, 'c', 7)
    stage.sync('/store/ternmq/journal')
    await stage.restart('lost')
    await stage.expect(['a'], 3)
    await stage.restart('lost')
    await stage.expect(['a'], 3)
  })

  for (const kinds of ['T', 'U', 'c', 'TUc'])
    it(`keep a commit whose lines ${kinds} are missing from the middle of the journal`, async (t) => {
      const stage = await Stage.open(t)
      const producer = await stage.producer()
      await commit(producer, 'a', 3)
      await stage.kafka.test.clock.advance(6000)
      await commit(producer, 'b', 5)
      const { offsets } = stage.kafka.test.broker
      const { producerTransactions } = stage.kafka.test.broker.feature(kafkaState)
      const state = producerTransactions.all.get('tx')
      stage.crash('kill')
      const path = `/store/ternmq/journal/${stage.disk.listSync('/store/ternmq/journal').sort().at(-1)}`
      const lines = String(readFile(stage.disk, path)).split('\n')
      const left = lines.filter((line) => !kinds.replace('c', offsets.journalKind).includes(line[9] ?? ' '))
      assert.ok(left.length < lines.length)
      replaceFileSync(stage.disk, path, Buffer.from(left.join('\n')))
      stage.disk.unlinkSync(path.replace('journal', 'twins'))
      await stage.start()
      await stage.expect(['a', 'b'], 5)
      assert.deepEqual(stage.kafka.test.broker.feature(kafkaState).producerTransactions.all.get('tx'), state)
    })

  it('leave a reset of their group as it is', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await commit(producer, 'a', 3)
    await commit(producer, 'b', 5)
    stage.kafka.test.broker
      .feature(kafkaState)
      .kafkaOffsets.commit('g', { topic: 'in', queueId: 0 }, { offset: 1, metadata: '' })
    await stage.kafka.test.clock.settle()
    await stage.restart('kill')
    await stage.expect(['a', 'b'], 1)
  })

  it('let no producer commit the rest of a transaction whose beginning is lost [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await commit(producer, 'a', 3)
    await stage.kafka.test.clock.advance(6000)
    await producer.add('out', [0])
    await producer.send('out', 0, ['b'])
    await stage.restart('lost')
    assert.deepEqual(
      [
        await producer.add('out', [1]),
        await producer.end(true),
        await producer.end(false),
        await producer.init(),
      ],
      [ErrorCode.UNKNOWN_PRODUCER_ID, ErrorCode.PRODUCER_FENCED, NONE, NONE],
    )
    await commit(producer, 'c', 4)
    await stage.expect(['a', 'c'], 4)
  })

  for (const [who, clientId, codes] of [
    [
      'can abort',
      'producer-tx',
      [
        'INVALID_TXN_STATE',
        'UNKNOWN_PRODUCER_ID',
        'UNKNOWN_PRODUCER_ID',
        'ILLEGAL_GENERATION',
        'UNKNOWN_PRODUCER_ID',
      ],
    ],
    [
      'of Kafka Streams are fenced',
      'count-5e1c-StreamThread-12-producer',
      [
        'INVALID_PRODUCER_EPOCH',
        'PRODUCER_FENCED',
        'PRODUCER_FENCED',
        'INVALID_PRODUCER_EPOCH',
        'PRODUCER_FENCED',
      ],
    ],
  ] as const)
    it(`refuse each call after a loss so that Java's producers ${who}`, async (t) => {
      const stage = await Stage.open(t)
      const producer = await stage.producer()
      await fill(producer, 'a', 3)
      await stage.kafka.test.clock.advance(6000)
      await stage.restart('lost')
      stage.kafka.client.clientId = clientId
      assert.deepEqual(
        [
          await producer.send('out', 0, ['b']),
          await producer.add('out', [1]),
          await producer.addGroup('g'),
          await producer.commitOffset('g', 'in', 5),
          await producer.end(true),
        ],
        codes.map((name) => ErrorCode[name]),
      )
      assert.deepEqual([await producer.end(false), await producer.init()], [NONE, NONE])
      await commit(producer, 'c', 4)
      await stage.expect(['c'], 4)
    })

  it('lead librdkafka to a new id after a loss, also if its transaction has only offsets [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await commit(producer, 'a', 3)
    await stage.kafka.test.clock.advance(6000)
    await stage.restart('lost')
    assert.equal(await producer.addGroup('g'), ErrorCode.UNKNOWN_PRODUCER_ID)
    const client = await stage.kafka.connect()
    await stage.kafka.settled(client.ask(ApiVersions, { softwareName: 'librdkafka', softwareVersion: '1' }))
    producer.ask = stage.asking(client)
    assert.deepEqual(
      [await producer.addGroup('g'), await producer.commitOffset('g', 'in', 5), await producer.end(false)],
      [NONE, ErrorCode.UNKNOWN_PRODUCER_ID, ErrorCode.UNKNOWN_PRODUCER_ID],
    )
    await stage.kafka.test.clock.advance(OFFSETS_MS_MAX + 100)
    assert.equal(client.isClosed, true)
    producer.ask = stage.asking(await stage.kafka.connect())
    await stage.expect(['a'], 3)
    assert.equal(await producer.init(), NONE)
    await commit(producer, 'b', 4)
    await stage.expect(['a', 'b'], 4)
  })

  it('keep nothing of a commit whose write has failed, and take its repetition [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    let left = 1
    stage.disk.fail(({ kind, path }) => kind === 'write' && path.includes('commitlog') && left-- > 0, 'EIO')
    assert.equal(await producer.end(true), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    await stage.kafka.test.clock.advance(15_000)
    assert.deepEqual(
      [await stage.read(), await stage.offset(false)],
      [{ values: [[], []], isOpen: true }, -1],
    )
    assert.equal(await producer.end(true), NONE)
    await stage.expect(['a'], 3)
  })

  for (const [how, freeBytes] of [
    ['is above its limit', 1_500_000],
    ['has less than 1 MiB', 500_000],
  ] as const)
    it(`end and time out, but do not begin, while the disk ${how} [sweep]`, async (t) => {
      const stage = await Stage.open(t)
      const [committing, aborting] = [await stage.producer('one'), await stage.producer('two')]
      await fill(committing, 'a', 3)
      await fill(aborting, 'b', 4)
      await fill(await stage.producer('late'), 'c', 5)
      await squeeze(stage.kafka.test, freeBytes)
      assert.deepEqual([await committing.end(true), await committing.end(true)], [NONE, NONE])
      assert.equal(await aborting.end(false), NONE)
      assert.equal(await committing.add('out', [0]), ErrorCode.COORDINATOR_NOT_AVAILABLE)
      assert.equal(await new TestProducer(stage.asking(), 'new').init(), ErrorCode.COORDINATOR_NOT_AVAILABLE)
      await stage.kafka.test.clock.advance(60_000)
      assert.ok(stage.kafka.test.broker.refusal)
      await stage.expect(['a'], 3)
    })

  it('can be aborted if a full disk has refused their beginning [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await commit(producer, 'a', 3)
    await squeeze(stage.kafka.test, 1_500_000)
    assert.equal(await producer.end(false), ErrorCode.INVALID_TXN_STATE)
    assert.equal(await producer.addGroup('g'), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    assert.deepEqual(
      [await producer.end(true), await producer.end(false)],
      [ErrorCode.INVALID_TXN_STATE, NONE],
    )
    await stage.expect(['a'], 3)
  })

  it('end after a disk without any space has some again [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    await squeeze(stage.kafka.test, 0)
    assert.equal(await producer.end(true), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    await squeeze(stage.kafka.test, 500_000)
    assert.equal(await producer.end(true), NONE)
    await stage.expect(['a'], 3)
  })

  it('give a group its offset in a queue that cannot be read [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    await stage.kafka.test.clock.advance(30_000)
    stage.crash('kill')
    stage.disk.fail(({ path }) => path.includes('/consumequeue/in/0'), 'EIO')
    await stage.start()
    assert.equal(await producer.end(true), NONE)
    const { kafkaOffsets } = stage.kafka.test.broker.feature(kafkaState)
    assert.equal(kafkaOffsets.committed('g', { topic: 'in', queueId: 0 })?.offset, 3)
    stage.disk.crash()
  })

  it('time out at a broker without a gateway [sweep]', async (t) => {
    const stage = await Stage.open(t)
    await fill(await stage.producer(), 'a', 3)
    stage.crash('kill')
    const test = ModuleFixture.open({ ...stage.options, features: [kafkaState] })
    await test.send({ topic: 'out', body: 'plain' })
    assert.deepEqual(await test.bodies('out'), ['a', 'plain'])
    assert.equal(test.pull('readers', 'out', 0, 0), 0)
    await test.clock.advance(61_000)
    assert.deepEqual(await test.bodies('out'), ['a', 'plain', ''])
    assert.equal(test.pull('readers', 'out', 0, 0), 1)
    stage.disk.crash()
  })
})

describe('a producer that adds a group to its transaction', () => {
  for (const [softwareName, sendsOffsets, isClosed] of [
    ['confluent-kafka-python', false, true],
    ['librdkafka', true, false],
    ['apache-kafka-java', false, false],
  ] as const)
    it(`${isClosed ? 'loses' : 'keeps'} its connection with ${softwareName}, offsets sent: ${sendsOffsets}`, async (t) => {
      const stage = await Stage.open(t)
      const client = await stage.kafka.connect()
      await stage.kafka.settled(client.ask(ApiVersions, { softwareName, softwareVersion: '1' }))
      const producer = await stage.producer()
      producer.ask = stage.asking(client)
      assert.equal(await producer.addGroup('g'), NONE)
      assert.equal(await producer.add('out', [0]), NONE)
      await stage.kafka.test.clock.advance(10)
      if (sendsOffsets) assert.equal(await producer.commitOffset('g', 'in', 1), NONE)
      await stage.kafka.settled(client.ask(FindCoordinator, { keyType: 1, keys: ['tx'] }))
      await stage.kafka.test.clock.advance(OFFSETS_MS_MAX + 100)
      assert.equal(client.isClosed, isClosed)
      producer.ask = stage.asking(await stage.kafka.connect())
      assert.equal(await producer.commitOffset('g', 'in', 2), NONE)
      assert.equal(await producer.end(true), NONE)
    })

  it('keeps its other connection, over which it must look for the coordinator', async (t) => {
    const stage = await Stage.open(t)
    const { kafka } = stage
    const [own, other] = [await kafka.connect(), await kafka.connect()]
    for (const client of [own, other])
      await kafka.settled(client.ask(ApiVersions, { softwareName: 'librdkafka', softwareVersion: '1' }))
    const producer = await stage.producer()
    producer.ask = stage.asking(own)
    for (let round = 0; round < 2; round++) {
      assert.equal(await producer.addGroup('g'), NONE)
      await kafka.settled(other.ask(FindCoordinator, { keyType: 1, keys: ['tx'] }))
    }
    await kafka.test.clock.advance(OFFSETS_MS_MAX + 100)
    assert.deepEqual([own.isClosed, other.isClosed], [true, false])
  })

  it('loses one connection after a loss, which may have taken that request', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await stage.kafka.test.clock.advance(6000)
    assert.equal(await producer.addGroup('g'), NONE)
    await stage.restart('lost')
    const { kafka } = stage
    for (const isClosed of [true, false]) {
      const client = await kafka.connect()
      await kafka.settled(client.ask(ApiVersions, { softwareName: 'librdkafka', softwareVersion: '1' }))
      await kafka.settled(client.ask(FindCoordinator, { keyType: 1, keys: ['tx'] }))
      await kafka.test.clock.advance(OFFSETS_MS_MAX + 100)
      assert.equal(client.isClosed, isClosed)
    }
  })

  it('loses the connection over which it looks for a broker that has started again [sweep]', async (t) => {
    const stage = await Stage.open(t)
    assert.equal(await (await stage.producer()).addGroup('g'), NONE)
    await stage.restart('kill')
    const { kafka } = stage
    await kafka.ask(ApiVersions, { softwareName: 'karafka', softwareVersion: 'v2.5.0-librdkafka-v2.8.0' })
    await kafka.ask(FindCoordinator, { keyType: 1, keys: ['tx'] })
    await kafka.test.clock.advance(OFFSETS_MS_MAX + 100)
    assert.equal(kafka.client.isClosed, true)
  })
})
