import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { Turn } from '#ternmq/base/turn.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { until } from '../harness/eventually.ts'
import { TestSystem } from '../harness/test-system.ts'

const SEND = { a: 'p', b: 'orders', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }

function tool(t: TestContext, system: TestSystem) {
  const clock = new RealClock()
  const log = { debug() {}, info() {}, warn() {}, error() {} }
  const dispatcher = new RequestDispatcher(log)
  const client = new RemotingClient({ clock, log, net: new RealNet(log), turn: new Turn(clock), dispatcher })
  t.after(() => client.close())
  const { host, port } = system.brokerAddress
  const ask = (code: number, extFields: Readonly<Record<string, string>>, body = 'x') =>
    client.invoke(`${host}:${port}`, { code, extFields, body: Buffer.from(body) }, 5000)
  const send = async (fields: Readonly<Record<string, string>> = {}): Promise<number> =>
    (await ask(RequestCode.SEND_MESSAGE_V2, { ...SEND, ...fields })).code
  const setQuotas = async (rules: string): Promise<number> =>
    (await ask(RequestCode.UPDATE_BROKER_CONFIG, {}, `quotas=${rules}\n`)).code
  return { ask, send, setQuotas }
}

describe('quotas', () => {
  it('refuse further sends with SYSTEM_BUSY as soon as they are set', async (t) => {
    const system = await TestSystem.start(t)
    const { ask, send, setQuotas } = tool(t, system)
    for (let i = 0; i < 5; i++) assert.equal(await send(), 0)
    assert.equal(await setQuotas('send topic:orders 3/s; send group:greedy 1/s'), 0)
    const codes: number[] = []
    for (let i = 0; i < 6; i++) codes.push(await send())
    assert.deepEqual(codes.slice(0, 3), [0, 0, 0])
    assert.ok(codes.slice(3).every((code) => code === 2 || code === 0))
    const refused = await Promise.all(
      Array.from({ length: 20 }, () => ask(RequestCode.SEND_MESSAGE_V2, SEND)),
    )
    const busy = refused.filter(({ code }) => code === 2)
    assert.ok(busy.length >= 15)
    assert.match(busy[0]?.remark ?? '', /FLOW_CONTROL.*topic orders/)
    assert.equal(await send({ b: 'others' }), 0)
    const greedy = [await send({ b: 'others', a: 'greedy' }), await send({ b: 'others', a: 'greedy' })]
    assert.deepEqual(greedy, [0, 2])
    assert.equal(await setQuotas('send topic 3/s'), 29)
    assert.equal(await setQuotas(''), 0)
    for (let i = 0; i < 10; i++) assert.equal(await send(), 0)
  })

  it('slow down consumers without losing messages', async (t) => {
    const system = await TestSystem.start(t, { settings: { quotas: 'pull group:slow 10/s' } })
    const client = await system.client()
    const producer = client.producer()
    for (let i = 0; i < 40; i++) await producer.send({ topic: 'orders', body: `${i}` })
    const got = new Set<string>()
    assert.ok(system.broker)
    const waitMs = t.mock.method(system.broker.quotas, 'waitMs')
    void client.consumer({ group: 'slow', topic: 'orders', from: 'earliest' }).run(({ text }) => {
      got.add(text)
    })
    await until(() => got.size === 40)
    // the first 10 are delivered immediately, the others at 10/s
    assert.ok(
      waitMs.mock.calls.some(({ result = 0 }) => result > 0),
      'no pull had to wait',
    )
  })
})
