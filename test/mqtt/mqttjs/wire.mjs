import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { generate, parser } from 'mqtt-packet'
import { Inbox } from './inbox.mjs'

/** A connection that acknowledges nothing by itself. It uses the codec of mqtt.js. */
export class Wire {
  inbox = new Inbox()
  #codec

  constructor({ port, protocolVersion }) {
    this.#codec = { protocolVersion }
    const packets = parser(this.#codec).on('packet', (each) => this.inbox.add(each))
    this.socket = connect({ host: '127.0.0.1', port, noDelay: true })
    this.socket.on('data', (bytes) => packets.parse(bytes))
    for (const end of ['error', 'close']) this.socket.on(end, () => this.inbox.add({ cmd: 'close' }))
  }

  send(cmd, packet) {
    this.socket.write(generate({ ...packet, cmd }, this.#codec))
  }

  /** The next packet, which must have this type. `close` is the end of the connection. */
  async next(cmd) {
    const packet = await this.inbox.next()
    assert.equal(packet.cmd, cmd)
    return packet
  }

  async subscribe(topic, qos) {
    this.send('subscribe', { messageId: 1, subscriptions: [{ topic, qos }] })
    assert.deepEqual((await this.next('suback')).granted, [qos])
  }

  /** Expects that no packet arrives before the response to a request. */
  async isQuiet() {
    this.send('unsubscribe', { messageId: 1, unsubscriptions: ['none'] })
    await this.next('unsuback')
  }

  drop() {
    this.socket.destroy()
  }
}
