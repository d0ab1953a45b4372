import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RELEASE } from '../../../base/release.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { D } from './codec/descriptors.ts'
import { Writer } from './codec/writer.ts'
import { TestAmqp10 } from './test-kit/test-amqp10.ts'
import {
  consuming,
  type Field,
  flow,
  frame,
  producing,
  transactionId,
  transfer,
  valued,
} from './test-kit/test-frames.ts'

const A = valued('a')
const PART_BYTES = 60_000

function inParts(id: number, bodyBytes: number): Buffer[] {
  const bytes = valued(Buffer.alloc(bodyBytes))
  return Array.from({ length: Math.ceil(bytes.length / PART_BYTES) }, (_, part) => {
    const end = (part + 1) * PART_BYTES
    return transfer(id, bytes.subarray(end - PART_BYTES, end), { hasMore: end < bytes.length })
  })
}

describe('a link of AMQP 1.0', () => {
  it('takes an annotation with more items than bytes only if all replicas can read it', async (t) => {
    const flags = Buffer.from('e0020541', 'hex')
    const annotated = new Writer()
      .map(D.messageAnnotations)
      .symbol('x-opt-flags')
      .encoded(flags)
      .end()
      .raw(A).bytes
    for (const [level, outcome] of [
      [11, 'rejected amqp:not-implemented'],
      [12, 'accepted'],
    ] as const) {
      const amqp = await TestAmqp10.open(t)
      const { features } = amqp.test.broker.store
      features.admit({ ...RELEASE, level })
      const client = await amqp.connect()
      client.write(transfer(0, new Writer().descriptor(D.amqpValue).encoded(flags).bytes))
      await amqp.expect(client, 'disposition 0..0 accepted')
      assert.ok(!features.state.used.includes('queue-rules'))
      client.write(transfer(1, annotated))
      await amqp.expect(client, `disposition 1..1 ${outcome}`)
      assert.equal(features.state.used.includes('queue-rules'), level === 12)
    }
  })

  it('settles ranges, also where ids wrap, and renews its credit', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(...[-2, -1, 0].map((id) => transfer(id, A)), transfer(1, A.subarray(0, -1)))
    await amqp.expect(
      client,
      'disposition 4294967294..4294967295 accepted',
      'disposition 0..0 accepted',
      'disposition 1..1 rejected amqp:precondition-failed',
    )
    client.write(...Array.from({ length: 496 }, (_, at) => transfer(2 + at, A, { isSettled: true })))
    await amqp.expect(client, 'flow 500+1000')
    client.write(transfer(498, A.subarray(1), { isSettled: true }))
    await amqp.expect(client, 'detach amqp:precondition-failed')
    assert.deepEqual(amqp.counts, [499, 0])
  })

  it('keeps to the credit, the window and the frame size, and ends a drain after the last frame', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect({ frameBytesMax: 512 })
    const large = valued('0123456789'.repeat(100))
    client.write(transfer(0, A), transfer(1, large), consuming(1, ['source', 'q']), flow(1, 1))
    await amqp.expect(client, 'disposition 0..1 accepted', 'attach', 'transfer 0')
    client.write(flow(1, 5, { window: 3, isDrain: true }))
    await amqp.expect(client, 'transfer 1 more', 'transfer 1 more')
    client.write(frame('flow', [3, 1, 0, 100]))
    await amqp.expect(client, 'transfer 1', 'flow 5+0')
    assert.deepEqual(Buffer.concat(client.payloads).subarray(-large.length), large)
    client.write(frame('disposition', [true, -1000, 0, false, ['accepted']]))
    await amqp.expect(client, 'disposition 4294966296..0 accepted')
    assert.deepEqual(amqp.counts, [0, 1])
  })

  it('leaves a message in the queue that exceeds its max-message-size', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(transfer(0, valued('x'.repeat(100))), consuming(1, ['source', 'q'], 100), flow(1, 1))
    await amqp.expect(client, 'disposition 0..0 accepted', 'attach', 'detach amqp:link:message-size-exceeded')
    assert.deepEqual(amqp.counts, [1, 0])
  })

  it('drops an aborted or oversized message with its memory', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    const before = amqp.budget.memory.usedBytes
    client.write(...inParts(0, 200_000).slice(0, -1))
    await amqp.expect(client)
    assert.ok(amqp.budget.memory.usedBytes >= before + 3 * PART_BYTES)
    client.write(transfer(0, A, { hasMore: true, isAborted: true }), ...inParts(1, 4_400_000), transfer(2, A))
    await amqp.expect(
      client,
      'disposition 1..1 rejected amqp:link:message-size-exceeded',
      'disposition 2..2 accepted',
    )
    assert.deepEqual([amqp.counts, amqp.budget.memory.usedBytes], [[1, 0], before])
  })

  it('lets large messages wait for the memory budget [sweep]', async (t) => {
    const amqp = await TestAmqp10.open(t, { memory: { bufferBytes: 8 * 2 ** 20 } })
    const clients = []
    while (clients.length < 12) clients.push(await amqp.connect())
    for (const part of inParts(0, 1_000_000)) {
      for (const client of clients) client.write(part)
      await amqp.clock.advance(2)
      assert.ok(amqp.budget.memory.usedBytes < 8 * 2 ** 20)
    }
    for (const client of clients) await amqp.expect(client, 'disposition 0..0 accepted')
  })

  it('drops a presettled reply to a vanished queue', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    const reply = new Writer().list(D.properties).null(2).text('temp-queue://gone').end().raw(A).bytes
    client.write(producing(1, ['target']))
    await amqp.expect(client, 'attach', 'flow 0+1000')
    client.write(transfer(0, reply, { handle: 1, isSettled: true }), transfer(1, reply, { handle: 1 }))
    await amqp.expect(client, 'disposition 1..1 rejected amqp:not-found')
  })

  it('refuses invalid schedules, and removes the delay from a message', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(consuming(1, ['source', 'q']), flow(1, 9))
    await amqp.expect(client, 'attach')
    for (const [id, name, value, outcome] of [
      [0, 'CRON', '* * * * *', 'rejected amqp:not-implemented'],
      [1, 'REPEAT', '2', 'rejected amqp:not-implemented'],
      [2, 'DELAY', 'soon', 'rejected amqp:precondition-failed'],
      [3, 'DELAY', '2000', 'accepted'],
    ] as const) {
      const writer = new Writer().map(D.applicationProperties).text('kept').uint(1)
      client.write(transfer(id, writer.text(`AMQ_SCHEDULED_${name}`).text(value).end().raw(A).bytes))
      await amqp.expect(client, `disposition ${id}..${id} ${outcome}`)
    }
    await amqp.pass(4)
    await amqp.expect(client, 'transfer 0')
    assert.deepEqual(String(client.payloads).match(/kept|AMQ_/g), ['kept'])
  })

  it('fails a transaction that acknowledges its message after the broker has closed it', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    client.write(transfer(0, A), consuming(2, ['source', 'q']), flow(2, 1))
    await amqp.expect(client, 'disposition 0..0 accepted', 'attach', 'transfer 0')
    amqp.test.broker.feature(amqpModel).vhosts.get('/').queues.delete('q', OPERATOR)
    await amqp.expect(client, 'detach amqp:not-found')
    client.write(producing(1, ['coordinator']))
    await amqp.expect(client, 'attach', 'flow 0+1000')
    client.write(
      transfer(1, valued(['declare']), { handle: 1 }),
      frame('disposition', [true, 0, 0, true, ['transactionalState', transactionId(1), ['accepted']]]),
      transfer(2, valued(['discharge', transactionId(1)]), { handle: 1 }),
    )
    await amqp.expect(
      client,
      'disposition 1..1 declared',
      'disposition 2..2 rejected amqp:transaction:rollback',
    )
  })

  it('refuses XA, fails a commit after a rejected send, and rolls back with its coordinator', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    let id = 0
    const ask = async (payload: Buffer, options: { handle?: number; state?: Field }, outcome: string) => {
      client.write(transfer(id, payload, options))
      await amqp.expect(client, `disposition ${id}..${id++} ${outcome}`)
    }
    const control = (request: Field, outcome: string) => ask(valued(request), { handle: 1 }, outcome)
    const state: Field = ['transactionalState', transactionId(1)]
    client.write(producing(1, ['coordinator']))
    await amqp.expect(client, 'attach', 'flow 0+1000')
    await control(['declare', 'xid'], 'rejected amqp:not-implemented')
    await control(['declare'], 'declared')
    await ask(A, { state }, 'transactionalState accepted')
    await ask(A.subarray(1), { state }, 'transactionalState rejected amqp:precondition-failed')
    await control(['discharge', transactionId(1)], 'rejected amqp:transaction:rollback')
    await ask(A, { state }, 'transactionalState rejected amqp:transaction:unknown-id')
    await control(['declare'], 'declared')
    await ask(A, {}, 'accepted')
    client.write(consuming(2, ['source', 'q']), flow(2, 9))
    await amqp.expect(client, 'attach', 'transfer 0')
    client.write(
      frame('disposition', [true, 0, 0, true, ['transactionalState', transactionId(2), ['accepted']]]),
      flow(2, 1),
      frame('detach', [1, true]),
    )
    await amqp.expect(client, 'detach')
    assert.deepEqual(amqp.counts, [1, 0])
  })
})
