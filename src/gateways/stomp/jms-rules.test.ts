import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { OPERATOR } from '../../broker/exchanges/model/clients.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const T = '/topic/t'
const [DURABLE, CLIENT] = [{ 'activemq.subscriptionName': 'd' }, { 'client-id': 'c' }]

describe('the rules of JMS, through STOMP', () => {
  it('give a message to no subscription if one is full', async (t) => {
    const stomp = await TestStomp.open(t)
    const definition = { 'max-length': 1, overflow: 'reject-publish' }
    stomp.test.broker.hosts
      .get('/')
      .policies.put({ name: 'p', definition, pattern: 'durable', applyTo: 'all', priority: 0 })
    await stomp.leave(await stomp.subscriber(T, DURABLE, CLIENT))
    const [reader, sender] = [await stomp.subscriber(T), await stomp.connect()]
    sender.publish(T, 'ab')
    await stomp.expect(sender, 'ERROR resource', 'closed')
    await stomp.expect(reader, 'a')
  })

  it('keep a durable subscription whose replacement is refused', async (t) => {
    const stomp = await TestStomp.open(t)
    await stomp.leave(await stomp.subscriber(T, DURABLE, CLIENT))
    const sender = await stomp.connect()
    sender.publish(T, 'a')
    for (const address of ['/exchange/missing/k', T + 'é'.repeat(200)])
      assert.match((await stomp.subscriber(address, DURABLE, CLIENT)).take().join(), /^ERROR/)
    await stomp.expect(await stomp.subscriber(T, DURABLE, CLIENT), 'a')
  })

  it('let no other connection bind the key of a temporary topic', async (t) => {
    const stomp = await TestStomp.open(t)
    await stomp.subscriber('/temp-topic/t')
    const [binding] = stomp.test.broker.hosts.get('/').bindings.from('amq.direct')
    const address = `/exchange/amq.direct/${binding?.key}`
    await stomp.expect(await stomp.subscriber(address), 'ERROR locked', 'closed')
    await stomp.expect(await stomp.subscriber(`${address}next`), 'ERROR destination', 'closed')
  })

  it('end a browse with wildcards although a queue is deleted', async (t) => {
    const stomp = await TestStomp.open(t)
    const { hosts, queues } = stomp.test.broker
    const watch = queues.watch.bind(queues)
    await stomp.subscriber('/queue/a.b')
    t.mock.method(queues, 'watch', (...given: Parameters<typeof watch>) =>
      Object.assign(watch(...given), { whenDry: () => undefined }),
    )
    const browser = await stomp.subscriber('/queue/a.*', { browser: 'true' })
    await stomp.expect(browser)
    hosts.get('/').queues.delete('a.b', OPERATOR)
    await stomp.expect(browser, 'end')
  })
})
