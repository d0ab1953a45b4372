import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AMQP_HEADER, SASL_HEADER } from './codec/protocol-headers.ts'
import { TestAmqp10 } from './test-kit/test-amqp10.ts'
import { flow, frame, producing, transfer, valued } from './test-kit/test-frames.ts'

describe('a connection of AMQP 1.0', () => {
  it('asks for the response of PLAIN, and refuses EXTERNAL without a certificate', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const plain = await amqp.dial(SASL_HEADER, frame('saslInit', ['PLAIN']))
    await amqp.expect(plain, 'header', 'saslMechanisms', 'saslChallenge')
    plain.write(
      frame('saslResponse', [Buffer.from('\0a\0b')]),
      AMQP_HEADER,
      frame('open', ['a']),
      frame('close'),
    )
    await amqp.expect(plain, 'saslOutcome 0', 'header', 'open', 'close', 'closed')
    for (const next of [frame('saslInit', ['EXTERNAL', Buffer.from('guest')]), frame('open', ['a'])])
      await amqp.expect(
        await amqp.dial(SASL_HEADER, next),
        'header',
        'saslMechanisms',
        'saslOutcome 1',
        'closed',
      )
  })

  it('refuses an invalid open', async (t) => {
    const amqp = await TestAmqp10.open(t)
    for (const [fields, condition] of [
      [['a', 'vhost:missing'], 'not-found'],
      [['a', null, 511], 'invalid-field'],
      [['a', null, null, null, 1], 'invalid-field'],
      [['a', 'x'.repeat(9000)], 'decode-error'],
    ] as const)
      await amqp.expect(
        await amqp.dial(AMQP_HEADER, frame('open', fields)),
        'header',
        'open',
        `close amqp:${condition}`,
        'closed',
      )
  })

  it('ends with the condition of a protocol error [sweep]', async (t) => {
    const amqp = await TestAmqp10.open(t)
    for (const [bytes, condition] of [
      [producing(0, ['target', 'q']), 'session:handle-in-use'],
      [flow(7, 1), 'session:unattached-handle'],
      [frame('begin', [], undefined, 4), 'connection:framing-error'],
      [frame('end', [], undefined, 1), 'illegal-state'],
      [transfer(0, Buffer.alloc(65_536)), 'decode-error'],
    ] as const) {
      const client = await amqp.connect()
      client.write(bytes)
      await amqp.expect(client, `close amqp:${condition}`, 'closed')
    }
  })

  it('sends heartbeats, and ends after twice its own timeout', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect({ idleMs: 500 })
    await amqp.pass(20)
    assert.deepEqual([client.heartbeatCount, client.take()], [80, []])
    await amqp.pass(1)
    await amqp.expect(client, 'close amqp:connection:forced', 'closed')
  })

  it('accepts a durable message after its sync, also at a stop', async (t) => {
    const amqp = await TestAmqp10.open(t)
    const client = await amqp.connect()
    const release = amqp.holdSyncs()
    client.write(transfer(0, Buffer.concat([Buffer.from('005370c0020141', 'hex'), valued('a')])))
    await amqp.expect(client)
    void amqp.gateway.drain()
    release()
    await amqp.expect(client, 'disposition 0..0 accepted', 'close amqp:connection:forced', 'closed')
  })
})
