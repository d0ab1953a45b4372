import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Principal } from '../../../auth/principal.ts'
import { GrpcStatus } from './status.ts'
import { signedBy } from './test-kit/test-client.ts'
import { assertStatus, message, receiveRequest, TestGrpc } from './test-kit/test-grpc.ts'

function user(name: string, ...rights: string[]): Principal {
  return {
    ...{ name, secret: `${name}-secret`, isSuper: false },
    mayDo: ({ anyOf, resource }) =>
      anyOf.some((action) => rights.includes(`${action} ${resource.type}:${resource.name}`)),
    verdict: () => assert.fail('only for people'),
    refusal: () => (rights.includes('disabled') ? `User:${name} is disabled` : undefined),
  }
}

async function secured(t: TestContext) {
  const all = [
    user('shop', 'Pub Topic:orders'),
    user('billing', 'Sub Topic:orders', 'Sub Group:g'),
    user('half', 'Sub Topic:orders'),
    user('nobody'),
  ]
  const users = new Map(all.map((each) => [each.name, each]))
  const grpc = await TestGrpc.open(t, { authority: { principal: (name) => users.get(name) } })
  grpc.topic('orders')
  return { grpc, users }
}

const as = (name: string) => signedBy(name, `${name}-secret`)
const send = { messages: [message('orders')] }

describe('with users', () => {
  it('a call needs a right signature, in any form that official clients write', async (t) => {
    const { grpc } = await secured(t)
    const { authorization = '' } = as('shop')
    const ofGo = authorization
      .replace('=shop', '=shop//Rocketmq')
      .replace(/[\dA-F]{40}/, (hex) => hex.toLowerCase())
    for (const headers of [as('shop'), { ...as('shop'), authorization: ofGo }])
      assertStatus((await grpc.ask('SendMessage', send, headers)).status, 'OK')
    const wrong = [
      {},
      signedBy('shop', 'guess'),
      signedBy('stranger', ''),
      { ...as('shop'), 'x-mq-date-time': 'other' },
    ]
    for (const headers of wrong)
      assertStatus((await grpc.ask('SendMessage', send, headers)).status, 'UNAUTHORIZED')
    assert.equal(await grpc.receive('g', 'orders').catch(() => 'refused'), 'refused')
  })

  it('a change of the user applies to the next call', async (t) => {
    const { grpc, users } = await secured(t)
    assertStatus((await grpc.ask('SendMessage', send, as('shop'))).status, 'OK')
    users.set('shop', user('shop', 'disabled'))
    assertStatus((await grpc.ask('SendMessage', send, as('shop'))).status, 'UNAUTHORIZED', /disabled/)
  })

  it('the right to a transactional id does not allow sends to the retries of a group', async (t) => {
    const { grpc, users } = await secured(t)
    grpc.topic('%RETRY%g')
    const retry = { messages: [message('%RETRY%g')] }
    users.set('shop', user('shop', 'Pub Group:g'))
    assert.match((await grpc.ask('SendMessage', retry, as('shop'))).status?.message ?? '', /no permission/)
    users.set('shop', user('shop', 'Pub Group:g', 'Sub Group:g'))
    assertStatus((await grpc.ask('SendMessage', retry, as('shop'))).status, 'OK')
  })

  it('each method needs its permissions', async (t) => {
    const { grpc } = await secured(t)
    const names = { topic: { name: 'orders' }, group: { name: 'g' } }
    const allowed = {
      ...{
        SendMessage: 'shop',
        EndTransaction: 'shop',
        RecallMessage: 'shop',
        QueryRoute: 'shop billing half',
      },
      ...{
        QueryAssignment: 'billing',
        ReceiveMessage: 'billing',
        AckMessage: 'billing',
        ChangeInvisibleDuration: 'billing',
      },
      ...{
        ForwardMessageToDeadLetterQueue: 'billing',
        Heartbeat: 'billing',
        NotifyClientTermination: 'billing',
      },
    }
    for (const method of Object.keys(allowed) as (keyof typeof allowed)[]) {
      const passed = []
      for (const name of ['shop', 'billing', 'half', 'nobody']) {
        const { status } = await grpc.ask(
          method,
          { ...names, ...send, ...receiveRequest('g', 'orders') },
          as(name),
        )
        if (!status?.message.includes('has no permission')) passed.push(name)
      }
      assert.equal(passed.join(' '), allowed[method], method)
    }
  })

  it('Telemetry needs the permissions for all that its settings name', async (t) => {
    const { grpc } = await secured(t)
    const statusFor = async (headers: ReturnType<typeof as>, group?: string) => {
      const call = await grpc.telemetry('orders', group, await grpc.connect(headers))
      await grpc.pass(0)
      return call.grpcStatus
    }
    assert.deepEqual(
      [await statusFor(as('shop')), await statusFor(as('billing'), 'g')],
      [undefined, undefined],
    )
    assert.equal(await statusFor({}), GrpcStatus.UNAUTHENTICATED)
    assert.equal(await statusFor(as('half')), GrpcStatus.UNAUTHENTICATED)
    assert.equal(await statusFor(as('half'), 'g'), GrpcStatus.UNAUTHENTICATED)
  })

  it('one user cannot end the client of another', async (t) => {
    const { grpc } = await secured(t)
    await grpc.telemetry('orders', 'g', await grpc.connect(as('billing')))
    assertStatus((await grpc.ask('NotifyClientTermination', {}, as('nobody'))).status, 'OK')
    assert.deepEqual(grpc.test.broker.clients.consumerGroup('g')?.clientIds, ['test-client'])
  })
})
