import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { SlaveRule } from '../../../../auth/requests/declaration.ts'
import { runToEnd } from '../../../../base/steps.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { prettyFastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { ALL_CODES, allRequests } from '../../../../server/test-kit/test-requests.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'

const MASTER = '10.0.0.9:10911'

async function connectToSlave(t: TestContext, slaveReadEnable: boolean) {
  const gateway = await TestGateway.open(
    { settings: { isSlave: true, slaveReadEnable } },
    undefined,
    allRequests,
  )
  t.after(() => gateway.close())
  const { broker } = gateway.test
  const none = { address: '', brokerId: 1, processId: 1, logEnd: 0, lagBytes: 0, lagMs: 0, isInSync: true }
  const self = { ...none, bytesPerSecond: 0, problem: '', isDiverged: false }
  const master = { masterAddress: MASTER, masterHaAddress: '', masterReadMs: 0, masterWriteMs: 0 }
  const status = { role: 'SLAVE', self, ...master, slaves: [], copiesNeeded: 1 } as const
  broker.replication = { isMasterUp: true, status: () => status }
  const connection = await gateway.connect()
  const ask = async (code: number, fields: Readonly<Record<string, string>> = {}) =>
    (await connection.ask(code, fields)).response
  return Object.assign(ask, { topics: broker.topics })
}

function namesWith(rule: SlaveRule): string[] {
  const all = Object.keys(ALL_CODES)
  const names = all.filter(
    (name) => allRequests.declarationOf(ALL_CODES[name] ?? assert.fail(name))?.atSlave === rule,
  )
  assert.notDeepEqual(names, [])
  return names
}

describe('SlaveGuard', () => {
  it('refuses requests that only a master can handle, with the codes of RocketMQ', async (t) => {
    const ask = await connectToSlave(t, true)
    for (const name of namesWith('write')) {
      const response = await ask(ALL_CODES[name] ?? assert.fail(name))
      assert.equal(response?.code, ResponseCode.SYSTEM_BUSY, name)
      assert.match(response.remark ?? '', new RegExp(`slave of ${MASTER}`))
      // an overloaded master has the same code, but clients need not search for another one then
      assert.equal(response.extFields.isSlave, 'true', name)
    }
    for (const name of namesWith('change')) {
      const response = await ask(ALL_CODES[name] ?? assert.fail(name))
      assert.equal(response?.code, ResponseCode.SLAVE_NOT_AVAILABLE, name)
      assert.match(response.remark ?? '', new RegExp(`slave of ${MASTER}. Send this request to the master`))
    }
  })

  it('refuses pulls unless slaveReadEnable is on', async (t) => {
    for (const isReadable of [false, true]) {
      const ask = await connectToSlave(t, isReadable)
      for (const name of namesWith('read')) {
        const response = await ask(ALL_CODES[name] ?? assert.fail(name))
        assert.equal(response?.code === ResponseCode.SYSTEM_BUSY, !isReadable, `${name} ${response?.remark}`)
      }
    }
  })

  it('lets clients query offsets once it has copied its master [sweep]', async (t) => {
    const ask = await connectToSlave(t, false)
    const queue = { topic: 'broker-a', queueId: '0' }
    const early = await ask(RequestCode.QUERY_CONSUMER_OFFSET, { ...queue, consumerGroup: 'g' })
    assert.equal(early?.code, ResponseCode.SYSTEM_BUSY)
    runToEnd(ask.topics.prepare(prettyFastJsonBytes(ask.topics.content())))()
    assert.equal((await ask(RequestCode.GET_MAX_OFFSET, queue))?.code, ResponseCode.SUCCESS)
    const offset = await ask(RequestCode.QUERY_CONSUMER_OFFSET, { ...queue, consumerGroup: 'g' })
    assert.equal(offset?.code, ResponseCode.QUERY_NOT_FOUND)
  })
})
