import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { GUEST } from '../../../auth/vhost-accounts.ts'
import { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { D } from './codec/descriptors.ts'
import { T } from './codec/type-codes.ts'
import { Writer } from './codec/writer.ts'
import { amqp10Format } from './message/amqp10-format.ts'
import { Sections, USER_ID_VERIFIED } from './message/sections.ts'
import { TestAmqp10 } from './test-kit/test-amqp10.ts'
import { consuming, flow, producing, transfer, valued } from './test-kit/test-frames.ts'

const REFUSED = 'rejected amqp:unauthorized-access'

function from(user: string, to?: string, writer = new Writer()): Buffer {
  return writer.list(D.properties).null().binary(Buffer.from(user)).text(to).end().raw(valued('a')).bytes
}

/** The client is `guest`. Its link 0 sends to `q`, and link 1 to any address. */
async function connected(t: TestContext) {
  const amqp = await TestAmqp10.open(t)
  const client = await amqp.connect()
  client.write(producing(1, ['target']))
  await amqp.expect(client, 'attach', 'flow 0+1000')
  let id = 0
  return {
    addUsers(): void {
      t.mock.getter(amqp.accounts, 'hasOnlyGuest', () => false)
      t.mock.method(amqp.accounts, 'principal', () => GUEST)
    },
    async send(handle: number, payload: Buffer, outcome = 'accepted'): Promise<void> {
      client.write(transfer(id, payload, { handle }))
      await amqp.expect(client, `disposition ${id}..${id++} ${outcome}`)
    },
    async userIdsAt(address: string): Promise<(string | undefined)[]> {
      client.write(consuming(2, ['source', address]), flow(2, 10))
      await amqp.clock.advance(1000)
      return client.payloads.map((each) => {
        const { deliveryAnnotations, properties } = new Sections(each, 0, each.length)
        assert.equal(deliveryAnnotations.hasMore, false)
        return properties.skip().binary()?.toString()
      })
    },
  }
}

describe('the user-id of AMQP 1.0', () => {
  it('is checked for every form of address on a broker with users', async (t) => {
    const { addUsers, send, userIdsAt } = await connected(t)
    addUsers()
    await send(0, from('boss'), REFUSED)
    for (const to of ['q', 'queue://q', 'topic://t', '/queues/q']) await send(1, from('boss', to), REFUSED)
    await send(0, from('guest'))
    await send(0, from(''))
    assert.deepEqual(await userIdsAt('q'), ['guest', undefined])
  })

  it('is any text for a plain name on a broker without users', async (t) => {
    const { send, userIdsAt } = await connected(t)
    await send(0, from('boss'))
    await send(1, from('boss', '/queues/q'), REFUSED)
    assert.deepEqual(await userIdsAt('q'), ['boss'])
  })

  for (const address of ['q', '/queues/q'])
    it(`is removed for a consumer of ${address} that expects a check, if it was stored without one`, async (t) => {
      const { addUsers, send, userIdsAt } = await connected(t)
      await send(0, from('boss'))
      await send(1, from('guest', '/queues/q'))
      if (address === 'q') addUsers()
      assert.deepEqual(await userIdsAt(address), [undefined, 'guest'])
    })

  it('does not reach other protocols without a stamp, which no client can send', async (t) => {
    const stamped = from(
      'boss',
      'q',
      new Writer().map(D.deliveryAnnotations).int8(T.ubyte, USER_ID_VERIFIED).end(),
    )
    const userIds = [from('boss'), stamped].map((head) => {
      const message = new QueueMessage()
      message.setHead(head)
      return amqp10Format.headOf(message).userId
    })
    assert.deepEqual(userIds, [undefined, 'boss'])
    const { send } = await connected(t)
    await send(0, stamped, 'rejected amqp:precondition-failed')
  })
})
