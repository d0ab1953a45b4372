import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { IgnoredRequestLog } from '../../contract/ignored.ts'
import { VhostPermit } from '../model/access/vhost-permit.ts'
import { amqpModel } from '../model/amqp-model.ts'
import type { JmsValue } from '../model/jms-message/jms-value.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { D } from './codec/descriptors.ts'
import { writeValue } from './codec/values.ts'
import { Writer } from './codec/writer.ts'
import { Sections } from './message/sections.ts'
import { TestAmqp10 } from './test-kit/test-amqp10.ts'
import { consuming, flow, frame, producing, transactionId, transfer, valued } from './test-kit/test-frames.ts'

const A = valued('a')

function request(id: number, line: string, body: Record<string, JmsValue> = {}): Buffer {
  const [method, target] = line.split(' ')
  const writer = new Writer().list(D.properties).uint(id).null().text(target).text(method).end()
  writeValue(writer.descriptor(D.amqpValue), new Map(Object.entries(body)))
  return transfer(id, writer.bytes, { handle: 1, isSettled: true })
}

function annotated(key: string, value: JmsValue): Buffer {
  return writeValue(new Writer().map(D.messageAnnotations).symbol(key), value).end().raw(A).bytes
}

async function managing(t: TestContext, credit = 100) {
  const amqp = await TestAmqp10.open(t)
  const client = await amqp.connect()
  client.write(
    frame('attach', ['pair', 1, false, 1, null, ['source'], ['target', '/management']]),
    frame('attach', ['pair', 2, true, 1, null, ['source', '/management'], ['target']]),
    flow(2, credit),
  )
  await amqp.expect(client, 'attach', 'flow 0+1000', 'attach')
  const statuses = async (): Promise<(string | undefined)[]> => {
    await amqp.clock.advance(1000)
    client.take()
    return client.payloads
      .splice(0)
      .map((each) => new Sections(each, 0, each.length).properties.skip(3).text())
  }
  return { amqp, client, statuses }
}

describe('the management node', () => {
  it('responds when a durable change is synced, and audits it once', async (t) => {
    const { amqp, client, statuses } = await managing(t)
    const audit = t.mock.method(VhostPermit.prototype, 'audit')
    const release = amqp.holdSyncs()
    client.write(request(0, 'PUT /queues/a'), request(1, 'PUT /queues/a'), request(2, 'DELETE /queues/a'))
    assert.deepEqual(await statuses(), [])
    release()
    assert.deepEqual(await statuses(), ['201', '200', '200'])
    assert.deepEqual(
      audit.mock.calls.map(({ arguments: [name, subject] }) => `${name} ${subject}`),
      ['queue.declare Queue:a', 'queue.delete Queue:a'],
    )
  })

  it('refuses bad requests, and continues', async (t) => {
    const { amqp, client, statuses } = await managing(t)
    client.write(
      request(0, 'PUT /queues/a', { durable: 'yes' }),
      request(1, 'PUT /queues/a', { constructor: true }),
      request(2, 'PUT /queues/a', { arguments: null }),
      request(3, 'PUT /queues/a%0Ab'),
      request(4, 'PUT /queues/'),
      request(5, 'PUT /auth/tokens'),
      request(6, 'DELETE /bindings/src=a'),
      request(7, 'PUT /exchanges/a', { type: 'unknown' }),
      request(8, 'GET /queues/q'),
    )
    assert.deepEqual(await statuses(), [...Array(8).fill('400'), '200'])
    assert.equal(amqp.test.broker.queues.countOf('/'), 1)
    assert.deepEqual(amqp.errors, [])
  })

  it('keeps a limited number of responses until it has credit', async (t) => {
    const { amqp, client, statuses } = await managing(t, 0)
    client.write(...Array.from({ length: 65 }, (_, id) => request(id, 'GET /queues/q')))
    await amqp.expect(client, 'detach amqp:precondition-failed')
    client.write(flow(2, 100))
    assert.equal((await statuses()).length, 64)
  })

  it('purges and deletes while the disk is full', async (t) => {
    const { amqp, client, statuses } = await managing(t)
    client.write(transfer(0, A))
    await amqp.expect(client, 'disposition 0..0 accepted')
    await amqp.fillDisk()
    client.write(request(1, 'DELETE /queues/q/messages'), request(2, 'DELETE /queues/q'))
    assert.deepEqual(await statuses(), ['200', '200'])
    assert.deepEqual(amqp.counts, [])
  })
})

describe("an address in RabbitMQ's form", () => {
  it('creates no queue, also in its deprecated forms', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    for (const [at, address] of ['/exchange/a/b', '/amq/queue/a', '/topic/a', '/queues/a/b'].entries()) {
      client.write(producing(1 + at, ['target', address]))
      await amqp.expect(client, 'attach', 'detach amqp:not-implemented')
    }
    client.write(producing(5, ['target', '/queues/a']), consuming(6, ['source', 'queue:///queues/a']))
    await amqp.expect(client, 'attach', 'detach amqp:not-found', 'attach', 'detach amqp:not-found')
    assert.equal(amqp.test.broker.queues.countOf('/'), 1)
  })

  it('keeps the link after a message without a route, and the outcomes in order', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(producing(1, ['target', '/exchanges/amq.direct/k']))
    await amqp.expect(client, 'attach', 'flow 0+1000')
    client.write(
      transfer(0, A),
      transfer(1, A, { handle: 1, isSettled: true }),
      transfer(2, A, { handle: 1 }),
    )
    await amqp.expect(client, 'disposition 0..0 accepted', 'disposition 2..2 released')
  })

  it('fails a transaction whose queue is deleted before the commit', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(producing(1, ['target', '/queues/q']), producing(2, ['coordinator']))
    client.write(transfer(0, valued(['declare']), { handle: 2 }))
    client.write(transfer(1, A, { handle: 1, state: ['transactionalState', transactionId(1)] }))
    await amqp.clock.advance(100)
    client.take()
    amqp.test.broker.feature(amqpModel).vhosts.get('/').queues.delete('q', OPERATOR)
    client.write(transfer(2, valued(['discharge', transactionId(1)]), { handle: 2 }))
    await amqp.expect(client, 'disposition 2..2 rejected amqp:transaction:rollback')
    assert.deepEqual(amqp.counts, [])
  })
})

describe('what AMQP 1.0 does not support', () => {
  function filtering(handle: number, descriptor: string): Buffer {
    const source = new Writer().list(D.source).text('q').null(6).map().symbol('own')
    source
      .raw(Buffer.from([0]))
      .symbol(descriptor)
      .raw(Buffer.from([0x40]))
      .end()
      .end()
    const fields = new Writer().list(D.attach).text('link').uint(handle).flag(true).null(2)
    const body = fields.encoded(source.bytes).list(D.target).end().end().bytes
    return Buffer.concat([Buffer.from([0, 0, 0, 8 + body.length, 2, 0, 0, 0]), body])
  }

  it('is refused if messages would go astray', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(
      filtering(1, 'amqp:properties-filter'),
      filtering(2, 'apache.org:legacy-amqp-topic-binding:string'),
    )
    client.write(consuming(3, ['source', 'q', null, null, null, null, null, 'peek']))
    await amqp.expect(client, ...[1, 2, 3].flatMap(() => ['attach', 'detach amqp:not-implemented']))
    client.write(transfer(0, annotated('x-opt-delivery-repeat', 3n)), transfer(1, annotated('x-cc', 'k')))
    client.write(transfer(2, annotated('x-opt-delivery-repeat', 0n)))
    await amqp.expect(
      client,
      'disposition 0..0 rejected amqp:not-implemented',
      'disposition 1..1 rejected amqp:precondition-failed',
      'disposition 2..2 accepted',
    )
  })

  it('is logged otherwise', async (t) => {
    const note = t.mock.method(IgnoredRequestLog.prototype, 'logOnce')
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(filtering(1, 'example:unknown:string'), transfer(0, annotated('x-cc', ['k'])))
    client.write(frame('attach', ['second', 2, false, null, 1, ['source'], ['target', 'q', null, null, 60]]))
    await amqp.expect(client, 'attach', 'disposition 0..0 accepted', 'attach', 'flow 0+1000')
    assert.deepEqual(
      note.mock.calls.map(({ arguments: [name] }) => name.replace('the AMQP 1.0 ', '')),
      [
        'filter own',
        "annotation x-cc without an address in RabbitMQ's form",
        'timeout of a terminus',
        'rcv-settle-mode second at a sender',
      ],
    )
  })
})

describe('a persistent message that expires in a declared queue', () => {
  it("reaches ActiveMQ.DLQ only if its address had not RabbitMQ's form", async (t) => {
    const amqp = await TestAmqp10.open(t)
    const { queues } = amqp.test.broker.feature(amqpModel).vhosts.get('/')
    const flags = { isDurable: true, isExclusive: false, isAutoDelete: false }
    queues.declare({ name: 'declared', ...flags, arguments: {} }, OPERATOR)
    const client = await amqp.connect()
    const brief = new Writer().list(D.header).flag(true).null().uint(50).end().raw(A).bytes
    const counts: (number | undefined)[] = []
    for (const [at, address] of ['/queues/declared', 'declared'].entries()) {
      client.write(producing(at + 1, ['target', address]))
      await amqp.clock.advance(100)
      client.write(transfer(at, brief, { handle: at + 1 }))
      await amqp.clock.advance(1000)
      counts.push(queues.find('declared')?.published, queues.find('ActiveMQ.DLQ')?.published)
    }
    assert.deepEqual(counts, [1, undefined, 2, 1])
  })
})
