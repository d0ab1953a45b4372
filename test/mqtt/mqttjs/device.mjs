import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'mqtt'
import { Inbox } from './inbox.mjs'

/** A client of mqtt.js. Its topics are relative to a prefix, unless they begin with `$`. */
export class Device {
  /** PUBLISH packets, with a relative `topic` and the payload as `text`. */
  inbox = new Inbox()
  #prefix

  constructor(prefix, options) {
    this.#prefix = prefix
    this.client = connect({ host: '127.0.0.1', protocol: 'mqtt', reconnectPeriod: 0, ...options })
    this.client.on('message', (topic, payload, packet) =>
      this.inbox.add({ ...packet, topic: topic.replace(prefix, ''), text: `${payload}` }),
    )
    this.client.on('error', (error) => this.inbox.add({ text: `${error}` }))
    /** Resolves with the reason code of the broker's DISCONNECT, if there is one. */
    this.closed = new Promise((resolve) => {
      this.client.once('disconnect', ({ reasonCode }) => resolve(reasonCode)).once('close', () => resolve())
    })
  }

  async connected() {
    const refused = this.closed.then(() => assert.fail('the connection was closed before CONNACK'))
    this.connack = (await Promise.race([once(this.client, 'connect'), refused]))[0]
    this.client.stream.setNoDelay?.(true)
    return this
  }

  subscribe(filters, options) {
    return this.client.subscribeAsync(
      [filters].flat().map((filter) => this.#full(filter)),
      { qos: 2, ...options },
    )
  }

  unsubscribe(filter) {
    return this.client.unsubscribeAsync(this.#full(filter))
  }

  publish(topic, payload, options) {
    return this.client.publishAsync(this.#full(topic), payload, { qos: 1, ...options })
  }

  /** Takes this many messages. No further one may arrive before a marker, which the device sends to itself. */
  async only(count) {
    const messages = await this.inbox.take(count)
    const marker = `marker/${this.client.options.clientId}`
    await this.client.subscribeAsync(marker, { qos: 2 })
    await this.client.publishAsync(marker, 'no more', { qos: 2 })
    assert.equal((await this.inbox.next()).text, 'no more')
    await this.client.unsubscribeAsync(marker)
    return messages
  }

  /** Expects exactly these payloads, in order. @returns the messages */
  async gets(texts) {
    const messages = await this.only(texts.length)
    assert.deepEqual(fields(messages, 'text'), texts)
    return messages
  }

  /** Sends DISCONNECT, and waits until the connection is closed. */
  end(packet = {}) {
    return this.client.endAsync(false, packet)
  }

  /** Closes the connection without DISCONNECT. */
  drop() {
    this.client.end(true)
  }

  #full(topic) {
    return topic.startsWith('$') ? topic : this.#prefix + topic
  }
}

/** For each packet, the values of these fields or properties, joined by spaces. */
export function fields(packets, ...names) {
  return packets.map((packet) => names.map((name) => packet[name] ?? packet.properties?.[name]).join(' '))
}
