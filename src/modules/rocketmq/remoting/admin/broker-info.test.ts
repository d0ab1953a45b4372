import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import type { DiskSpace } from '../../../../base/host.ts'
import { RELEASE } from '../../../../base/release.ts'
import {
  type StoreSettings,
  TEST_START_MS,
  testHost,
  testSettings,
} from '../../../../broker/test-kit/broker-fixture.ts'
import { decodeBrokerStats } from '../../../../protocol/body/broker-stats-data.ts'
import { decodeConsumeQueueRange } from '../../../../protocol/body/consume-queue-data.ts'
import { decodeKvTable } from '../../../../protocol/body/kv-table.ts'
import {
  decodeReplicationStatus,
  type ReplicationStatus,
} from '../../../../protocol/body/replication-status.ts'
import { javaHashCode } from '../../../../protocol/bytes/java-hash.ts'
import { ClientVersion } from '../../../../protocol/frame/client-version.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { DELETED_COUNT, RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rememberSubscription } from '../../model/pull/implicit-subscription.ts'
import { ask, bodyOf } from '../test-kit/test-request.ts'
import { brokerInfoHandlers } from './broker-info.ts'

function setUp(
  t: TestContext,
  store: Partial<StoreSettings> = {},
): { test: ModuleFixture; family: HandlersByCode } {
  const test = ModuleFixture.open({ store })
  t.after(() => test.close())
  test.topic('orders', 1)
  return { test, family: brokerInfoHandlers(test.broker, { conflict: undefined, waitsFor: undefined }) }
}

async function runtimeInfoOf(family: HandlersByCode): Promise<Map<string, string>> {
  return decodeKvTable(bodyOf(await ask(family, RequestCode.GET_BROKER_RUNTIME_INFO)))
}

describe('brokerInfoHandlers', () => {
  it('returns the state of the broker under the names that tools use', async (t) => {
    const { family, test } = setUp(t)
    const startMs = test.clock.nowMs()
    for (let i = 0; i < 20; i++) await test.send({ topic: 'orders', body: 'x'.repeat(50) })
    test.pull('billing', 'orders', 0, 0)
    await test.clock.advance(3_661_000)
    const info = await runtimeInfoOf(family)
    const { store } = test.broker
    const expected: Record<string, string> = {
      brokerVersionDesc: 'V5_5_0',
      bootTimestamp: String(startMs),
      runtime: '[ 0 days, 1 hours, 1 minutes, 1 seconds ]',
      putMessageTimesTotal: '20',
      putTps: '0.0 0.0 0.0',
      msgPutTotalTodayNow: '20',
      msgGetTotalTodayNow: '20',
      commitLogMinOffset: '0',
      commitLogMaxOffset: String(store.log.end),
      dispatchBehindBytes: '0',
      remainHowManyDataToFlush: '0 B',
      earliestMessageTimeStamp: String(startMs),
      sendThreadPoolQueueSize: '0',
      timerEnqueueTps: '0.0',
    }
    for (const [name, value] of Object.entries(expected)) assert.equal(info.get(name), value, name)
    assert.ok(Number(info.get('putMessageSizeTotal')) <= store.log.end)
    assert.ok(Number(info.get('putMessageSizeTotal')) > 20 * 50)
    assert.match(info.get('commitLogDirCapacity') ?? '', /^Total : \d+(\.\d)? \w+, Free : \d+(\.\d)? \w+\.$/)
  })

  it('returns rates as three numbers, and the amount of data not yet synced', async (t) => {
    const { family, test } = setUp(t)
    await test.clock.advance(15_000)
    for (let i = 0; i < 20; i++) test.put({ topic: 'orders', body: 'x'.repeat(50) })
    await test.clock.settle()
    assert.match((await runtimeInfoOf(family)).get('remainHowManyDataToFlush') ?? '', /^\d\.\d KiB$/)
    await test.clock.advance(10_000)
    assert.equal((await runtimeInfoOf(family)).get('putTps'), '2.0 1.0 1.0')
  })

  it('reports failing checkpoints, and the disk of the queues if it is not that of the log', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    class TwoDisks extends FaultyDisk {
      override space(path: string): DiskSpace {
        return { totalBytes: 10 ** 10, freeBytes: path === '/log' ? 9 * 10 ** 9 : 2 * 10 ** 9 }
      }
    }
    const disk = new TwoDisks({ clock })
    const test = ModuleFixture.open({ host: testHost(disk, clock), store: { commitLogDir: '/log' } })
    t.after(() => test.close())
    const family = brokerInfoHandlers(test.broker, { conflict: undefined, waitsFor: undefined })
    const told = async (): Promise<unknown[]> => {
      const info = await runtimeInfoOf(family)
      const names = ['commitLogDiskRatio_/log', 'consumeQueueDiskRatio_/store', 'checkpointFailingMs']
      return [...names.map((name) => info.get(name)), info.get('checkpointFailure')?.slice(0, 7)]
    }
    assert.deepEqual(await told(), ['0.1', '0.8', undefined, undefined])
    test.topic('orders', 1)
    await test.send({ topic: 'orders' })
    const end = disk.fail(({ kind, path }) => kind === 'datasync' && path.includes('consumequeue'), 'ENOSPC')
    await clock.advance(15_000)
    assert.deepEqual(await told(), ['0.1', '0.8', '5000', 'ENOSPC:'])
    end()
    await clock.advance(10_000)
    assert.deepEqual(await told(), ['0.1', '0.8', undefined, undefined])
  })

  it('reports a queue that cannot be read', async (t) => {
    const { family, test } = setUp(t)
    test.host.disk.mkdirSync('/store/consumequeue/orders')
    test.host.disk.openSync('/store/consumequeue/orders/0', 'create').closeSync()
    assert.equal((await runtimeInfoOf(family)).get('unreadableQueues'), undefined)
    assert.throws(() => test.put({ topic: 'orders' }), { kind: 'storeUnreadable' })
    const info = await runtimeInfoOf(family)
    assert.equal(info.get('unreadableQueues'), '1')
    assert.match(info.get('unreadableQueueNewest') ?? '', /^queue 0 of orders cannot be read: ENOTDIR/)
  })

  it('returns the progress of all delay levels in use', async (t) => {
    const { family, test } = setUp(t)
    for (const level of ['1', '1', '3']) await test.send({ topic: 'orders', properties: { DELAY: level } })
    await test.clock.advance(1500)
    const told = [...(await runtimeInfoOf(family))].filter(([name]) =>
      name.startsWith('scheduleMessageOffset'),
    )
    assert.deepEqual(told, [
      ['scheduleMessageOffset_1', '2,2'],
      ['scheduleMessageOffset_3', '0,1'],
    ])
  })

  it('returns the statistics of a topic, or an error if there are none', async (t) => {
    const { family, test } = setUp(t)
    await test.send({ topic: 'orders' })
    await test.clock.advance(10_000)
    const stats = (statsKey: string): ReturnType<typeof ask> =>
      ask(family, RequestCode.VIEW_BROKER_STATS_DATA, { fields: { statsName: 'TOPIC_PUT_NUMS', statsKey } })
    assert.equal(decodeBrokerStats(bodyOf(await stats('orders'))).statsMinute.sum, 1)
    const none = await stats('nothing')
    assert.equal(none.code, ResponseCode.SYSTEM_ERROR)
    assert.equal(none.remark, 'The stats <TOPIC_PUT_NUMS> <nothing> not exist')
  })

  it('returns the entries of a queue', async (t) => {
    const { family, test } = setUp(t)
    const offsets = []
    for (const TAGS of ['A', 'B', 'C'])
      offsets.push(await test.send({ topic: 'orders', properties: { TAGS } }))
    test.consume('billing', ['orders'])
    const show = (fields: Readonly<Record<string, string>>): ReturnType<typeof ask> => {
      const wanted = { topic: 'orders', queueId: '0', index: '1', count: '5', ...fields }
      return ask(family, RequestCode.QUERY_CONSUME_QUEUE, { fields: wanted })
    }
    const { maxQueueIndex, minQueueIndex, queueData, subscriptionData } = decodeConsumeQueueRange(
      bodyOf(await show({})),
    )
    assert.deepEqual([minQueueIndex, maxQueueIndex, subscriptionData], [0, 3, undefined])
    assert.deepEqual(
      queueData.map(({ physicOffset, tagsCode }) => [physicOffset, Number(tagsCode)]),
      [
        [offsets[1], javaHashCode('B')],
        [offsets[2], javaHashCode('C')],
      ],
    )
    const ofGroup = decodeConsumeQueueRange(bodyOf(await show({ consumerGroup: 'billing', count: '1' })))
    assert.deepEqual([ofGroup.queueData.length, ofGroup.subscriptionData?.topic], [1, 'orders'])
    assert.deepEqual(
      queueData.map((entry) => entry.eval),
      [false, false],
      'as in RocketMQ without a group',
    )
    const filter = test.broker.offsets
    const evaluated = async (expressionType: string, expression: string): Promise<boolean[]> => {
      rememberSubscription(filter.of('pulling', 'orders'), { expressionType, expression }, test.clock)
      const range = decodeConsumeQueueRange(bodyOf(await show({ consumerGroup: 'pulling', index: '0' })))
      return range.queueData.map((entry) => entry.eval)
    }
    assert.deepEqual(await evaluated('TAG', 'A || C'), [true, false, true])
    assert.deepEqual(await evaluated('SQL92', "TAGS = 'B'"), [false, true, false])
    assert.deepEqual(await evaluated('SQL92', 'TAGS ='), [false, false, false])
    assert.deepEqual(await evaluated('TAG', '*'), [true, true, true])
    const offline = decodeConsumeQueueRange(bodyOf(await show({ consumerGroup: 'nobody', index: '9' })))
    assert.deepEqual([offline.queueData, offline.filterData], [[], 'nobody@orders is not online!'])
    const unknown = await show({ queueId: '7' })
    assert.deepEqual([unknown.code, unknown.remark], [ResponseCode.SYSTEM_ERROR, '7@orders is not exist!'])
  })

  it('deletes expired files on request [sweep]', async (t) => {
    const retention = { ...testSettings().retention, fileReservedHours: 1 }
    const { family, test } = setUp(t, { retention })
    for (let i = 0; i < 100; i++) await test.send({ topic: 'orders', body: 'x'.repeat(200) })
    await test.clock.advance(3_700_000)
    await test.send({ topic: 'orders' })
    const { log, queues } = test.broker.store
    const deleted = async (code: number): Promise<number> =>
      Number((await ask(family, code)).extFields?.[DELETED_COUNT])
    assert.ok((await deleted(RequestCode.DELETE_EXPIRED_COMMITLOG)) > 0)
    assert.ok(log.minOffset > 0)
    assert.equal(await deleted(RequestCode.DELETE_EXPIRED_COMMITLOG), 0)
    // the files of queues were deleted together with the log
    assert.equal(await deleted(RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE), 0)
    const files = queues.existing('orders', 0)?.files
    assert.ok(files && files.firstOffset > 0)
  })

  it('responds to replicas as a master without replicas', async (t) => {
    const { family, test } = setUp(t)
    await test.send({ topic: 'orders' })
    const body = bodyOf(await ask(family, RequestCode.GET_BROKER_HA_STATUS)).toString()
    assert.match(body, /"master":true,/)
    assert.match(body, new RegExp(`"masterCommitLogMaxOffset":${test.broker.store.log.end}\\b`))
    assert.equal(bodyOf(await ask(family, RequestCode.GET_TIMER_CHECK_POINT)).length, 56)
  })

  it('responds with the state of replication', async (t) => {
    const { family, test } = setUp(t)
    await assert.rejects(async () => ask(family, RequestCode.TERN_GET_REPLICATION), { kind: 'notSupported' })
    const replica = {
      connectedFrom: '10.0.0.2:40123',
      ...{ address: '10.0.0.2:10911', brokerId: 1, processId: 7, logEnd: 90, lagBytes: 10, lagMs: 0 },
      ...{ isInSync: false, bytesPerSecond: 5, problem: '', isDiverged: false },
    }
    const status: ReplicationStatus = {
      role: 'SYNC_MASTER',
      self: {
        ...replica,
        release: RELEASE,
        features: { level: 2, levelMin: 2, format: 1, used: [] },
        address: '10.0.0.1:10911',
        brokerId: 0,
        logEnd: 100,
        lagBytes: 0,
        isInSync: true,
      },
      ...{ masterAddress: '', masterHaAddress: '', masterReadMs: 0, masterWriteMs: 0 },
      slaves: [replica],
      copiesNeeded: 2,
      epochs: [],
    }
    test.broker.replication = { isMasterUp: false, status: () => status }
    const body = bodyOf(await ask(family, RequestCode.TERN_GET_REPLICATION))
    assert.deepEqual(decodeReplicationStatus(body), status)
    const haStatus = bodyOf(await ask(family, RequestCode.GET_BROKER_HA_STATUS)).toString()
    assert.match(haStatus, /"addr":"10.0.0.2:40123","diff":10,"inSync":false,"slaveAckOffset":90/)
  })

  it('responds with what a group has read at this slave', async (t) => {
    const { family, test } = setUp(t)
    const queue = { group: 'billing', topic: 'orders', queueId: 0 }
    const fields = { ...queue, queueId: '0' }
    const read = async () => (await ask(family, RequestCode.TERN_GET_SLAVE_READS, { fields }))?.extFields
    assert.deepEqual(await read(), {})
    test.broker.slaveReads.begin()
    test.broker.slaveReads.served(queue, { from: 3, to: 5 })
    assert.deepEqual(await read(), { from: '3', to: '5' })
  })

  it('lists no ends of queues for a log that begins after its own', async (t) => {
    const { family, test } = setUp(t)
    const fields = { logStart: String(2 ** 40) }
    const page = JSON.parse(
      bodyOf(await ask(family, RequestCode.TERN_GET_EXPIRED_ENDS, { fields })).toString(),
    )
    assert.deepEqual([page.ends, page.logEnd], [[], test.broker.store.confirmedEnd])
  })

  it('leaves out brokerVersion for mqadmin 5.5.0 only, as RocketMQ 5.5.0 does', async (t) => {
    const { family } = setUp(t)
    const keysFor = async (version: number): Promise<string[]> => [
      ...decodeKvTable(bodyOf(await ask(family, RequestCode.GET_BROKER_RUNTIME_INFO, { version }))).keys(),
    ]
    const older = await keysFor(ClientVersion.V4_9_4)
    assert.ok(older.includes('brokerVersion'))
    assert.deepEqual(
      await keysFor(ClientVersion.V5_5_0),
      older.filter((key) => key !== 'brokerVersion'),
    )
  })

  it('responds to mqadmin haStatus as a slave of RocketMQ does', async (t) => {
    const test = ModuleFixture.open({ settings: { isSlave: true } })
    t.after(() => test.close())
    const family = brokerInfoHandlers(test.broker, { conflict: undefined, waitsFor: undefined })
    const self = {
      ...{ address: '10.0.0.2:10911', brokerId: 1, processId: 7, logEnd: 0, lagBytes: 0, lagMs: 0 },
      ...{ isInSync: true, bytesPerSecond: 36, problem: '', isDiverged: false },
    }
    const master = { masterAddress: '10.0.0.1:10911', masterHaAddress: '10.0.0.1:10912' }
    const times = { masterReadMs: 1797634749219, masterWriteMs: 1797634746204 }
    test.broker.replication = {
      isMasterUp: true,
      status: () => ({ role: 'SLAVE', self, ...master, ...times, slaves: [], copiesNeeded: 1 }),
    }
    // vectors/ha/mqadmin.jsonl has this response, with other offsets
    assert.equal(
      bodyOf(await ask(family, RequestCode.GET_BROKER_HA_STATUS)).toString(),
      '{"haClientRuntimeInfo":{"lastReadTimestamp":1797634749219,"lastWriteTimestamp":1797634746204,' +
        '"masterAddr":"10.0.0.1:10912","masterFlushOffset":0,"maxOffset":0,"transferredByteInSecond":36},' +
        '"haConnectionInfo":[],"inSyncSlaveNums":0,"master":false,"masterCommitLogMaxOffset":0}',
    )
    const info = bodyOf(await ask(family, RequestCode.GET_BROKER_RUNTIME_INFO)).toString()
    assert.match(info, /"brokerActive":"false"/)
  })

  it('returns the number of waiting timer messages by topic in the format of TimerMetrics', async (t) => {
    const { family, test } = setUp(t)
    const text = async (): Promise<string> =>
      bodyOf(await ask(family, RequestCode.GET_TIMER_METRICS)).toString()
    assert.equal(
      await text(),
      '{"dataVersion":{"counter":0,"stateVersion":0,"timestamp":0},"timingCount":{}}',
    )
    for (const seconds of ['5', '9']) {
      await test.send({ topic: 'orders', properties: { TIMER_DELAY_SEC: seconds } })
      await test.clock.advance(100)
    }
    const [version, count] = [
      `{"counter":2,"stateVersion":0,"timestamp":${TEST_START_MS + 100}}`,
      `{"count":2,"timeStamp":${TEST_START_MS + 100}}`,
    ]
    assert.equal(await text(), `{"dataVersion":${version},"timingCount":{"orders":${count}}}`)
    await test.clock.advance(6000)
    assert.match(await text(), /"timingCount":\{"orders":\{"count":1,/)
    await test.clock.advance(6000)
    assert.match(await text(), /"timingCount":\{\}/)
  })
})
