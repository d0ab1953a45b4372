import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { encodeKvTable } from '../../protocol/body/kv-table.ts'
import { encodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { readLog } from '../../replication/stream/record-mark.ts'
import { silentLog, TestStore } from '../../store/test-kit/test-store.ts'
import { RocketmqSlaveCheck } from './rocketmq-slave-check.ts'

const SLAVE = '10.0.0.2:10911'
const NAMESRV = '10.0.0.9:9876'

/** @param body undefined if there is no message */
function answer(body: Buffer | undefined): RemotingCommand {
  const code = body ? ResponseCode.SUCCESS : ResponseCode.SYSTEM_ERROR
  const head = { language: 0, version: 0, opaque: 0, flag: 1, remark: undefined, extFields: {} }
  return { ...head, code, body: body ?? Buffer.alloc(0) }
}

/** Messages that both brokers have, then those of one. */
async function logOf(...own: string[]): Promise<TestStore> {
  const test = new TestStore()
  test.store.open()
  for (const body of ['one', 'two', ...own]) await test.send({ topic: 'orders', body })
  return test
}

/**
 * Answers like a slave of RocketMQ with this log.
 * @param end its end, which can be within a message after a lost connection
 */
function slaveWith(
  { store }: TestStore,
  end: number,
  fileBytes = store.log.files.fileBytes,
): Pick<RemotingClient, 'invoke'> {
  const data = {
    cluster: 'c',
    brokerName: 'a',
    brokerAddrs: new Map([[1, SLAVE]]),
    enableActingMaster: false,
  }
  const route = { brokerDatas: [data], queueDatas: [], filterServerTable: new Map() }
  return {
    invoke: async (_address, { code, extFields }) => {
      if (code === RequestCode.GET_ROUTEINFO_BY_TOPIC) return answer(encodeTopicRouteData(route, 'strict'))
      if (code === RequestCode.GET_BROKER_RUNTIME_INFO)
        return answer(encodeKvTable(new Map([['commitLogMaxOffset', String(end)]])))
      if (code === RequestCode.GET_BROKER_CONFIG)
        return answer(Buffer.from(`mappedFileSizeCommitLog=${fileBytes}\n`))
      const at = Number(extFields?.offset)
      const bytes = at + 4 > end ? 0 : int32At(readLog(store.log, at, 4), 0)
      return bytes === 0 || at + bytes > end ? answer(undefined) : answer(readLog(store.log, at, bytes))
    },
  }
}

describe('RocketmqCopies', () => {
  const isCopy = async (
    master: TestStore,
    slave: TestStore,
    end = slave.store.log.end,
    endNow = end,
  ): Promise<boolean | undefined> => {
    const note = { registered: [], addRegistered: () => undefined }
    const copies = new RocketmqSlaveCheck({ store: master.store, note, log: silentLog, brokerName: 'a' })
    copies.connected({ client: slaveWith(slave, endNow), namesrvAddrs: [NAMESRV] })
    const refusal = await copies.check('10.0.0.2', end)
    if (refusal?.reason.includes('could not be compared')) return undefined
    assert.notEqual(refusal?.isDiverged, false)
    return refusal === undefined
  }

  it('recognises a copy, also one that ends within a message', async () => {
    const master = await logOf('three', 'four')
    assert.equal(await isCopy(master, await logOf()), true)
    assert.equal(await isCopy(master, await logOf('three')), true)
    const whole = await logOf('three', 'four')
    for (const missing of [1, 50, 80]) {
      assert.equal(await isCopy(master, whole, whole.store.log.end - missing), true, `${missing} bytes less`)
    }
  })

  it('knows nothing about a slave that it does not find', async () => {
    const master = await logOf('three')
    const slave = await logOf()
    const { end } = slave.store.log
    assert.equal(await isCopy(master, slave, end, end + 100), undefined)
  })

  it('compares the file size of an empty slave whose statistics take 5 s', async () => {
    const master = await logOf()
    const note = { registered: [], addRegistered: () => undefined }
    const copies = new RocketmqSlaveCheck({ store: master.store, note, log: silentLog, brokerName: 'a' })
    const slave = slaveWith(master, 0, 12_345)
    const invoke: typeof slave.invoke = (address, command, timeoutMs) =>
      command.code === RequestCode.GET_BROKER_RUNTIME_INFO && timeoutMs < 5000
        ? Promise.reject(new MqError('timeout', 'no response'))
        : slave.invoke(address, command, timeoutMs)
    copies.connected({ client: { invoke }, namesrvAddrs: [NAMESRV] })
    assert.match((await copies.check('10.0.0.2', 0))?.reason ?? '', /mappedFileSizeCommitLog .* is 12345/)
  })

  it('lets a known empty slave try again before it copies without a comparison', async () => {
    const note = { registered: [SLAVE], addRegistered: () => undefined }
    const copies = new RocketmqSlaveCheck({
      store: (await logOf()).store,
      note,
      log: silentLog,
      brokerName: 'a',
    })
    const invoke = () => Promise.reject(new MqError('timeout', 'no response'))
    copies.connected({ client: { invoke }, namesrvAddrs: [NAMESRV] })
    for (let attempt = 0; attempt < 3; attempt++)
      assert.match((await copies.check('10.0.0.2', 0))?.reason ?? '', /could not be compared/)
    assert.equal(await copies.check('10.0.0.2', 0), undefined)
  })

  it('compares a slave that it knew before while no NameServer responds', async () => {
    const master = await logOf('three')
    const slave = await logOf()
    const { end } = slave.store.log
    const { invoke } = slaveWith(slave, end)
    const client: ReturnType<typeof slaveWith> = {
      invoke: async (address, command, timeoutMs) => {
        if (address === NAMESRV) throw new MqError('timeout', 'no response')
        return invoke(address, command, timeoutMs)
      },
    }
    const note = { registered: [SLAVE], addRegistered: () => undefined }
    const copies = new RocketmqSlaveCheck({ store: master.store, note, log: silentLog, brokerName: 'a' })
    copies.connected({ client, namesrvAddrs: [NAMESRV] })
    assert.equal(await copies.check('10.0.0.2', end), undefined)
  })

  it('refuses a slave whose files have another size, also an empty one', async () => {
    const master = await logOf('three')
    for (const end of [0, master.store.log.end]) {
      const note = { registered: [], addRegistered: () => undefined }
      const copies = new RocketmqSlaveCheck({ store: master.store, note, log: silentLog, brokerName: 'a' })
      copies.connected({ client: slaveWith(master, end, 12_345), namesrvAddrs: [NAMESRV] })
      const refusal = await copies.check('10.0.0.2', end)
      assert.match(refusal?.reason ?? '', /mappedFileSizeCommitLog of 10\.0\.0\.2:10911 is 12345/)
      assert.equal(refusal?.isDiverged, false)
    }
  })

  it('accepts an empty slave, also one that it does not find', async () => {
    const master = await logOf('three')
    for (const endNow of [0, 100]) assert.equal(await isCopy(master, master, 0, endNow), true)
  })

  it('finds another message at the end, of any length', async () => {
    const master = await logOf('a message of this master', 'and another one')
    for (const body of ['x', 'a message of the old master', 'a longer message '.repeat(5)])
      assert.equal(await isCopy(master, await logOf(body)), false, body)
  })
})
