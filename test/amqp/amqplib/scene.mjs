import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import amqp from 'amqplib'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { certificates } from '../../interop/runner/settings.mjs'
import { closeText } from './methods.mjs'

export const QUORUM = { 'x-queue-type': 'quorum' }

export function pem(name) {
  return readFileSync(join(certificates, name))
}

export function bodiesOf(messages) {
  return messages.map(({ content }) => String(content))
}

/** Waits until `read` returns the expected value. */
export function becomes(read, expected) {
  return eventually(async () => assert.deepEqual(await read(), expected), {
    what: `${read}`,
    withinMs: 20_000,
  })
}

/** Two checks from one: `check` gets the scene, and the arguments of a classic or a quorum queue. */
export function forBothTypes(name, check) {
  return { [name]: (scene) => check(scene, {}), [`${name}-quorum`]: (scene) => check(scene, QUORUM) }
}

/** The connections of one check. Its queues and exchanges are named after the check. */
export class Scene {
  /** What the broker has closed, in the form of `closeText`. */
  closes = []
  #connections = []
  #nameCount = 0

  constructor(name, broker) {
    Object.assign(this, { name, broker, traits: broker.traits })
  }

  /** Opens `connection`, and `channel` with confirms. */
  async open() {
    this.connection = await this.connect()
    this.channel = this.#watched(await this.connection.createConfirmChannel())
  }

  async connect(url = this.broker.url, options = {}) {
    const connection = this.#watched(await amqp.connect(url, { noDelay: true, ...options }))
    this.#connections.push(connection)
    return connection
  }

  async newChannel(connection = this.connection) {
    return this.#watched(await connection.createChannel())
  }

  /** Declares a durable queue, and publishes these bodies to it. */
  async queue(args = {}, bodies = []) {
    const { queue } = await this.channel.assertQueue(this.#newName(), { arguments: args })
    for (const body of bodies) await this.send(queue, body)
    return queue
  }

  async boundQueue(exchange, key = '', args = {}) {
    const queue = await this.queue()
    await this.channel.bindQueue(queue, exchange, key, args)
    return queue
  }

  async exchange(type, options) {
    return (await this.channel.assertExchange(this.#newName(), type, options)).exchange
  }

  /** Publishes, and waits for the confirm. */
  publish(exchange, key, body, options = {}) {
    return new Promise((resolve, reject) =>
      this.channel.publish(exchange, key, Buffer.from(body), options, (error) =>
        error ? reject(error) : resolve(),
      ),
    )
  }

  send(queue, body, options) {
    return this.publish('', queue, body, options)
  }

  /** Waits for a message, and gets it without acknowledging it. */
  next(queue, channel = this.channel) {
    return eventually(() => channel.get(queue), {
      what: `a message in ${queue}`,
      withinMs: 20_000,
      isFinal: () => true,
    })
  }

  /** Waits until the queue has this many ready messages. */
  counts(queue, count) {
    return becomes(async () => (await this.channel.checkQueue(queue)).messageCount, count)
  }

  /** Waits until the queue has exactly these bodies, and takes the messages. */
  async holds(queue, bodies) {
    await this.counts(queue, bodies.length)
    const messages = await Promise.all(bodies.map(() => this.channel.get(queue, { noAck: true })))
    assert.deepEqual(bodiesOf(messages), bodies)
    return messages
  }

  /** Starts a consumer, by default on a new channel. Its `has` waits until it has got exactly these bodies. */
  async consume(queue, { prefetch, channel: given, ...options } = {}) {
    const channel = given ?? (await this.newChannel())
    const messages = []
    const has = (bodies) => becomes(() => bodiesOf(messages), bodies).then(() => messages)
    const consumer = { channel, messages, has, isCancelled: false }
    const take = (message) => {
      if (message) messages.push(message)
      else consumer.isCancelled = true
    }
    if (prefetch) await channel.prefetch(prefetch)
    consumer.tag = (await channel.consume(queue, take, options)).consumerTag
    return consumer
  }

  /** Runs `act` with a new channel, and returns the `closeText` that follows. Undefined if the channel stays open. */
  async refusal(act, connection = this.connection) {
    const channel = await this.newChannel(connection)
    const closeCount = this.closes.length
    try {
      await act(channel)
      // a round trip, since some methods have no response
      await channel.prefetch(0)
      await channel.close()
    } catch (error) {
      if (this.closes.length === closeCount) throw error
    }
    return this.closes[closeCount]
  }

  /** Waits until the queue does not exist. */
  loses(queue) {
    const expected = `404 50.10 NOT_FOUND - no queue '${queue}' in vhost '/'`
    return becomes(() => this.refusal((channel) => channel.checkQueue(queue)), expected)
  }

  /** Ends a connection without the closing handshake. */
  drop({ connection }) {
    connection.stream.destroy(new Error('dropped by the check'))
  }

  close() {
    for (const connection of this.#connections) this.drop(connection)
  }

  #newName() {
    return `${this.name}.${++this.#nameCount}`
  }

  #watched(emitter) {
    return emitter.on('error', (error) => this.closes.push(closeText(error)))
  }
}
