import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { fields } from './device.mjs'
import { atLevels, numbers, PERSISTENT, RETAIN } from './scene.mjs'

export const sessionChecks = {
  async 'session-expiry'(s) {
    const watcher = await s.subscriber('will')
    // the end of the session publishes a will with a longer delay
    const will = { topic: 'will', payload: 'expired', properties: { willDelayInterval: 500 } }
    const device = await s.subscriber('a', { ...PERSISTENT, will, properties: { sessionExpiryInterval: 1 } })
    device.drop()
    await watcher.gets(['expired'])
    assert.equal((await s.connect(PERSISTENT)).connack.sessionPresent, false)
  },

  async 'message-expiry'(s) {
    await (await s.subscriber('+', PERSISTENT)).end()
    await s.publish('short', 'short', { ...RETAIN, properties: { messageExpiryInterval: 1 } })
    await s.publish('long', 'long', { ...RETAIN, properties: { messageExpiryInterval: 500 } })
    // Mosquitto counts whole seconds
    await pause(2100)
    for (const device of [await s.connect(PERSISTENT), await s.subscriber('+')]) {
      const [{ properties }] = await device.gets(['long'])
      assert.ok(properties.messageExpiryInterval < 500)
    }
  },

  ...atLevels([3, 4, 5], {
    async backlog(s) {
      await (await s.subscriber('a', PERSISTENT)).end()
      await s.publish('a', numbers(50))
      for (const texts of [numbers(50), []]) {
        const device = await s.connect(PERSISTENT)
        assert.equal(device.connack.sessionPresent, s.level > 3)
        await device.gets(texts)
        await device.end()
      }
    },
  }),

  ...atLevels([4, 5], {
    async 'clean-start'(s) {
      await (await s.subscriber('a', PERSISTENT)).end()
      await s.publish('a', 'before')
      const device = await s.connect({ ...PERSISTENT, clean: true })
      assert.equal(device.connack.sessionPresent, false)
      await s.publish('a', 'after')
      await device.gets([])
    },

    resend: (s) => interrupt(s, leaveUnacknowledged),
    'qos2-inbound': (s) => interrupt(s, leaveUnreleased),
    'qos2-outbound': (s) => interrupt(s, leaveIncomplete),
  }),

  async 'expiry-at-disconnect'(s) {
    await (await s.subscriber('a', PERSISTENT)).end({ properties: { sessionExpiryInterval: 0 } })
    assert.equal((await s.connect(PERSISTENT)).connack.sessionPresent, false)
  },

  async 'receive-maximum'(s) {
    const wire = await s.wire({ properties: { receiveMaximum: 2 } })
    await wire.subscribe(s.topic('a'), 1)
    await s.publish('a', numbers(6))
    const got = await wire.inbox.take(2)
    while (got.length < 6) {
      await wire.isQuiet()
      wire.send('puback', { messageId: got.at(-1).messageId })
      got.push(await wire.next('publish'))
    }
    assert.deepEqual(fields(got, 'payload'), numbers(6))
  },
}

async function interrupt(s, leave) {
  const resume = await leave(s)
  await resume()
}

// Each of these functions leaves a session in the middle of an exchange, and returns the function that resumes it.

/** Only the messages without PUBACK return: in order, with DUP and their packet ids. New ones get other ids. */
export async function leaveUnacknowledged(s) {
  const session = { ...PERSISTENT, id: 'unacknowledged' }
  const first = await s.wire(session)
  await first.subscribe(s.topic('resent'), 1)
  await s.publish('resent', numbers(9))
  const sent = await first.inbox.take(9)
  for (const at of [8, 4, 1]) first.send('puback', { messageId: sent.splice(at, 1)[0].messageId })
  await first.isQuiet()
  first.drop()
  return async () => {
    const second = await s.wire(session)
    const again = await second.inbox.take(6)
    assert.deepEqual(fields(again, 'payload', 'messageId'), fields(sent, 'payload', 'messageId'))
    assert.deepEqual(fields(again, 'dup'), Array(6).fill('true'))
    await s.publish('resent', numbers(9))
    const fresh = await second.inbox.take(9)
    assert.deepEqual(
      fields(fresh, 'payload', 'dup'),
      numbers(9).map((text) => `${text} false`),
    )
    assert.equal(new Set(fields([...again, ...fresh], 'messageId')).size, 15)
  }
}

/** A repeated PUBLISH before PUBREL is a duplicate. Afterwards its packet id is free. */
export async function leaveUnreleased(s) {
  const [session, reader] = ['unreleased', 'reader'].map((id) => ({ ...PERSISTENT, id }))
  await (await s.subscriber('once', reader)).end()
  const message = { topic: s.topic('once'), payload: 'first', qos: 2, messageId: 7 }
  const first = await s.wire(session)
  first.send('publish', message)
  await first.next('pubrec')
  first.drop()
  return async () => {
    const second = await s.wire(session)
    for (const change of [{ dup: true }, { payload: 'second' }]) {
      second.send('publish', { ...message, ...change })
      await second.next('pubrec')
      second.send('pubrel', { messageId: 7 })
      await second.next('pubcomp')
    }
    await (await s.connect(reader)).gets(['first', 'second'])
  }
}

/** After PUBREC, the broker repeats PUBREL and not the message. */
export async function leaveIncomplete(s) {
  const session = { ...PERSISTENT, id: 'incomplete' }
  const first = await s.wire(session)
  await first.subscribe(s.topic('released'), 2)
  await s.publish('released', ['received', 'open'], { qos: 2 })
  const [received, open] = await first.inbox.take(2)
  first.send('pubrec', { messageId: received.messageId })
  await first.next('pubrel')
  first.drop()
  return async () => {
    const second = await s.wire(session)
    const again = fields(await second.inbox.take(2), 'cmd', 'messageId')
    // MQTT 5.0 §4.6 orders only packets of the same type
    assert.deepEqual(again.sort(), [`publish ${open.messageId}`, `pubrel ${received.messageId}`])
    await second.isQuiet()
  }
}
