import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { encodeCommand } from '../protocol/frame/remoting-command.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { ClientError } from './client-error.ts'
import type { Interceptor } from './test-kit/fake-broker.ts'
import { Shop } from './test-kit/test-shop.ts'

/** A timer or a connection would keep the program running. */
async function assertEnds({ broker, cluster }: Shop, note = 'left open'): Promise<void> {
  await cluster.close()
  await cluster.clock.advance(60_000)
  // the idle checks of the two servers
  assert.deepEqual([note, cluster.clock.timerCount, broker.connections.length], [note, 2, 0])
}

/** The broker delays, refuses or loses some requests, and changes its role. */
function disturb({ broker, cluster }: Shop, random: SeededRandom): void {
  const intercept: Interceptor = (request) => {
    const fault = random.u32() % 40
    if (fault === 0) broker.dropConnections()
    if (fault === 1) return { code: ResponseCode.SERVICE_NOT_AVAILABLE }
    if (fault === 2 && !cluster.withoutMaster.delete('a')) cluster.withoutMaster.add('a')
    if (fault === 3) broker.locks.set('ordered orders 0', 'somebody')
    if (fault < 36) return undefined
    return new Promise((resolve) => {
      cluster.clock.after(random.u32() % 6000, () => resolve(broker.respond(request)))
    })
  }
  for (const code of Object.values(RequestCode)) broker.intercept.set(code, intercept)
}

function use(shop: Shop): Promise<unknown>[] {
  const message = { topic: 'orders', body: 'x' }
  const consume = async (group: string): Promise<void> => {
    const consumer = shop.consumer({ group, ordered: group === 'ordered', manualAck: true })
    for (const each of await consumer.pull({ max: 1 })) await consumer.retry(each)
    for (const each of await consumer.pull({ max: 1 })) await consumer.reject(each)
    await consumer.pull({ max: 1 })
  }
  return [
    consume('ordered'),
    consume('concurrent'),
    shop.client.pop({ group: 'pop', topic: 'orders' }).pull(),
    shop.client.producer().send({ ...message, topic: 'new' }),
    shop.client.transactionProducer({ group: 'tx', check: () => 'commit' }).send(message, () => 'commit'),
  ]
}

describe('the end of a client', () => {
  it('leaves nothing of a consumer whose options were refused', async () => {
    const shop = await Shop.open()
    assert.throws(() => shop.consumer({ topic: 'no spaces', ordered: true }), ClientError)
    await assertEnds(shop)
  })

  it('leaves nothing of a queue that was assigned twice', async () => {
    const shop = await Shop.open()
    const queue = { topic: 'orders', brokerName: 'a', queueId: 0 }
    await shop.cluster.result(shop.client.litePull({ group: 'g' }).assign([queue, { ...queue }]))
    await assertEnds(shop)
  })

  it('does not wait for a request whose response has an unreadable field', async () => {
    const shop = await Shop.open()
    shop.broker.intercept.set(RequestCode.GET_MAX_OFFSET, () => {
      const frame = encodeCommand({ code: 0, flag: 1, opaque: 1, extFields: { offset: '??' } })
      frame.write('\\x', frame.indexOf('??'))
      shop.broker.connections[0]?.output.append(frame)
      return {}
    })
    const asking = shop.client.admin.ask(shop.broker.address, { code: RequestCode.GET_MAX_OFFSET })
    await assert.rejects(shop.cluster.result(asking), { code: 'badHeader' })
    await assertEnds(shop)
  })

  it('settles all calls and leaves nothing, at any time and with a failing broker [sweep]', async () => {
    for (let seed = 1; seed <= 51; seed++) {
      const [shop, random] = [await Shop.open(2), new SeededRandom(seed)]
      await shop.send(4)
      disturb(shop, random)
      const calls = Promise.allSettled(use(shop))
      await shop.cluster.clock.advance(random.u32() % 2 ** (seed % 17))
      await assertEnds(shop, `seed ${seed}`)
      for (const call of await shop.cluster.result(calls))
        if (call.status === 'rejected' && !(call.reason instanceof ClientError)) throw call.reason
    }
  })
})
