import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { saltedHashOf } from '../../../auth/salted-hash.ts'
import { fullPermission, NO_GRANTS } from '../../../auth/vhost-grants.ts'
import { RELEASE } from '../../../base/release.ts'
import { messageWith } from '../../../broker/test-kit/test-queues.ts'
import { bridgeModel } from '../../bridge/model/topic-bridge.ts'
import { countDelays } from '../../rocketmq/model/admin/pending-delays.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { stompFormat, storedHead } from './codec/stomp-format.ts'
import type { TestHeaders, TestStompClient } from './test-kit/test-client.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const [Q, SCHEDULER] = ['/queue/q', '/topic/ActiveMQ.Scheduler.Management']
const LATER = { AMQ_SCHEDULED_DELAY: 20_000 }

function request(client: TestStompClient, AMQ_SCHEDULER_ACTION: string, headers?: TestHeaders): void {
  client.send('SEND', { destination: SCHEDULER, AMQ_SCHEDULER_ACTION, receipt: 'r', ...headers })
}

async function expectJobs(
  stomp: TestStomp,
  client: TestStompClient,
  bodies: Iterable<string>,
): Promise<void> {
  request(client, 'BROWSE', { 'reply-to': '/temp-queue/jobs', receipt: undefined })
  await stomp.expect(client, ...bodies)
}

function remove(client: TestStompClient, body: string, lister = client): void {
  request(client, 'REMOVE', { scheduledJobId: lister.headersOf(body).scheduledJobId })
}

describe('the scheduler', () => {
  it('cancels a job without a search, and forgets that when the job is due', async (t) => {
    const stomp = await TestStomp.open(t)
    const { broker } = stomp.test
    const client = await stomp.subscriber(Q)
    client.publish(Q, 'abc', LATER)
    await expectJobs(stomp, client, 'abc')
    const { mock } = t.mock.method(broker.timers, 'waiting')
    remove(client, 'b')
    await stomp.expect(client, 'RECEIPT r')
    assert.equal(mock.callCount(), 0)
    assert.ok(broker.feature(bridgeModel).delays.sends.memoryBytes > 0)
    await expectJobs(stomp, client, 'ac')
    await stomp.pass(21)
    await stomp.expect(client, 'a', 'c')
    remove(client, 'a')
    await stomp.expect(client, 'RECEIPT r')
    assert.equal(broker.feature(bridgeModel).delays.sends.memoryBytes, 0)
  })

  it('lists a job without sending it to its further routing keys', async (t) => {
    const stomp = await TestStomp.open(t)
    const [client, other] = [await stomp.subscriber(Q), await stomp.subscriber('/queue/other')]
    const { vhosts } = stomp.test.broker.feature(amqpModel)
    const message = messageWith('a', {
      key: 'q',
      moreKeys: ['other'],
      delayMs: 20_000,
      format: stompFormat.id,
    })
    message.setHead(storedHead('id', new Map()))
    vhosts.get('/').publisher.publish(message, OPERATOR)
    await stomp.pass(1)
    await expectJobs(stomp, client, 'a')
    await stomp.expect(other)
    await stomp.pass(20)
    await stomp.expect(other, 'a')
  })

  it('finds the jobs of a transaction, also after they were stored again', async (t) => {
    const stomp = await TestStomp.open(t, { settings: { timerRollWindowSec: 5 } })
    const client = await stomp.subscriber(Q)
    client.send('BEGIN', { transaction: 't' })
    client.publish(Q, 'abc', { ...LATER, transaction: 't' })
    await expectJobs(stomp, client, '')
    client.send('COMMIT', { transaction: 't' })
    await expectJobs(stomp, client, 'abc')
    await stomp.pass(7)
    await expectJobs(stomp, client, 'abc')
    // as if the first record had expired
    const { search } = stomp.test.broker.store
    t.mock.method(search, 'recordAt', () => Promise.resolve(undefined), { times: 1 })
    remove(client, 'c')
    await stomp.expect(client, 'RECEIPT r')
    await stomp.pass(15)
    await stomp.expect(client, 'a', 'b')
  })

  it('stays in its virtual host, whose deletion removes the cancellations', async (t) => {
    const stomp = await TestStomp.open(t)
    const bridge = stomp.test.broker.feature(bridgeModel)
    const { vhosts } = stomp.test.broker.feature(amqpModel)
    vhosts.put('other')
    const [client, other] = [await stomp.subscriber(Q), await stomp.subscriber(Q, {}, { host: 'other' })]
    client.publish(Q, 'a', LATER)
    other.publish(Q, 'b', LATER)
    await expectJobs(stomp, client, 'a')
    await expectJobs(stomp, other, 'b')
    remove(other, 'a', client)
    request(other, 'REMOVEALL')
    await stomp.expect(other, 'RECEIPT r', 'RECEIPT r')
    await stomp.clock.advanceUntilSettled(vhosts.delete('other'), 1000)
    assert.equal(bridge.delays.sends.memoryBytes, 0)
    await stomp.pass(21)
    await stomp.expect(client, 'a')
  })

  it('shows what a user may read, and cancels what it may also write', async (t) => {
    const stomp = await TestStomp.open(t)
    const guest = await stomp.connect()
    for (const name of ['both', 'read', 'write']) guest.publish(name, [name], LATER)
    await expectJobs(stomp, guest, ['both', 'read', 'write'])
    const [alice, bob] = Object.entries({ alice: '^(both|write|amq.topic)$', bob: '^both$' }).map(
      ([login, write]) => {
        const permissions = [{ ...fullPermission('/'), read: '^(both|read)$', write }]
        const hashes = { salted: saltedHashOf(login, stomp.test.host.random) }
        stomp.accounts.tables.users.create(login, { hashes, grants: { ...NO_GRANTS, permissions } })
        return { login, passcode: login }
      },
    )
    for (const [login, body] of [
      [alice, 'read'],
      [alice, 'write'],
      [bob, 'both'],
    ] as const) {
      const refused = await stomp.connect(login)
      remove(refused, body, guest)
      await stomp.expect(refused, 'ERROR security r', 'closed')
    }
    const client = await stomp.connect(alice)
    await expectJobs(stomp, client, ['both', 'read'])
    request(client, 'REMOVEALL')
    await stomp.expect(client, 'RECEIPT r')
    await stomp.pass(21)
    const { queues } = stomp.test.broker.feature(amqpModel).vhosts.get('/')
    const filled = [...queues.all()].filter((queue) => queues.statusOf(queue).ready > 0)
    assert.deepEqual(
      filled.map(({ name }) => name),
      ['read', 'write'],
    )
  })

  it('refuses what it does not understand, and repeated schedules', async (t) => {
    const stomp = await TestStomp.open(t)
    const cases = [
      ['invalid', 'remove'],
      ['invalid', 'REMOVE'],
      ['invalid', 'BROWSE'],
      ['invalid', 'REMOVEALL', { ACTION_END_TIME: 'noon' }],
      ['destination', 'REMOVEALL', { destination: `q,${SCHEDULER}` }],
      ['unsupported', '', { destination: Q, AMQ_SCHEDULED_REPEAT: 2 }],
      ['unsupported', '', { destination: Q, AMQ_SCHEDULED_CRON: '* * * * *' }],
    ] as const
    for (const [reason, action, headers] of cases) {
      const client = await stomp.connect()
      request(client, action, headers)
      await stomp.expect(client, `ERROR ${reason} r`, 'closed')
    }
  })

  it('takes a queue as its address, and a range with one end', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.connect()
    client.publish(Q, 'a', LATER)
    client.publish(Q, 'b', { AMQ_SCHEDULED_DELAY: 90_000 })
    const destination = 'activemq.scheduler.management'
    request(client, 'REMOVEALL', { destination, ACTION_START_TIME: stomp.clock.nowMs() + 60_000 })
    await stomp.expect(client, 'RECEIPT r')
    await expectJobs(stomp, client, 'a')
    assert.equal(stomp.test.broker.feature(amqpModel).vhosts.get('/').queues.find(destination), undefined)
  })

  it('cancels nothing while a replica could not read that', async (t) => {
    const stomp = await TestStomp.open(t)
    stomp.test.broker.store.features.admit({ ...RELEASE, level: 11 })
    const client = await stomp.connect()
    client.publish(Q, 'a', LATER)
    await expectJobs(stomp, client, 'a')
    remove(client, 'a')
    await stomp.clock.advance(100)
    assert.match(client.frames.at(-1)?.headers.message ?? '', /queue-rules/)
    await expectJobs(stomp, await stomp.connect(), 'a')
  })

  it('cancels on a full disk, and the tools count the rest [sweep]', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.connect()
    client.publish(Q, 'ab', { AMQ_SCHEDULED_DELAY: 3_600_000 })
    await expectJobs(stomp, client, 'ab')
    await stomp.fillDisk()
    remove(client, 'a')
    await stomp.expect(client, 'RECEIPT r')
    const counting = countDelays(stomp.test.broker, () => true)
    assert.equal((await stomp.clock.advanceUntilSettled(counting, 1000)).entries[0]?.pending, 1)
  })
})
