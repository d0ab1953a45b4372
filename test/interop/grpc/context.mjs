// What a check of the gRPC clients works with: its topic, its group and their clients.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { until } from '../node/checks.mjs'
import { projectDir } from '../runner/places.mjs'

/** Longer than any check, so a message is delivered again only if the check asks for that. */
const INVISIBLE_S = 600

export class Context {
  #driver

  /** @param name of the topic and the group */
  constructor(driver, name) {
    this.#driver = driver
    this.name = name
  }

  async producer(fields) {
    const client = await this.#driver.start('producer', { topic: this.name, ...fields })
    return { ...client, send: (message) => client.call('send', { topic: this.name, ...message }) }
  }

  /** Sends one message after the other with a new producer, and returns their receipts. */
  async send(messages, fields) {
    const producer = await this.producer(fields)
    const receipts = []
    for (const message of messages) receipts.push(await producer.send(message))
    return receipts
  }

  push(fields) {
    return this.#consumer('push', fields)
  }

  async simple(fields) {
    return new SimpleConsumer(await this.#consumer('simple', fields))
  }

  /** Waits for dead letters of the group, and returns their bodies. */
  async deadLetters() {
    let letters = []
    await until(async () => {
      await pause(1000)
      letters = await this.#dlq('list')
      return letters.length > 0
    })
    return letters.map(({ body }) => body)
  }

  /** Sends the dead letters to the group again, and waits until a push consumer has got this one. */
  async redrive(consumer, wanted) {
    // RocketMQ does not deliver them to 5.x clients
    if (process.env.GRPC_SERVER === 'proxy') return
    const count = () => consumer.seen.filter(({ body }) => body === wanted).length
    const before = count()
    await this.#dlq('redrive')
    await until(() => count() > before)
  }

  /** Runs the command line, and returns its output. */
  async ternmq(...words) {
    const argv = [join(projectDir, 'dist/program/main.js'), ...words]
    return (await promisify(execFile)(process.execPath, argv)).stdout
  }

  async #dlq(verb) {
    return JSON.parse(await this.ternmq('dlq', verb, this.name, '--json'))
  }

  #consumer(kind, fields) {
    return this.#driver.start(kind, { topic: this.name, group: this.name, filter: '*', ...fields })
  }
}

class SimpleConsumer {
  constructor({ call }) {
    this.call = call
  }

  /** One call, which waits for some seconds if there is no message. */
  async receive(seconds = INVISIBLE_S) {
    try {
      return await this.call('receive', { seconds })
    } catch (error) {
      // The proxy fails if this call overtakes the settings. Python and Rust do not wait for them.
      if (error.message.includes('"settings" is null')) return pause(200, [])
      throw error
    }
  }

  ack({ id }) {
    return this.call('ack', { messageId: id })
  }

  setInvisible({ id }, seconds) {
    return this.call('invisible', { messageId: id, seconds })
  }

  /** Receives at least so many messages, and acknowledges none. */
  async hold(count, seconds) {
    const messages = []
    await until(async () => messages.push(...(await this.receive(seconds))) >= count)
    return messages
  }

  /** Receives and acknowledges at least so many messages. */
  async take(count) {
    const messages = []
    await until(async () => {
      for (const message of await this.receive()) {
        messages.push(message)
        await this.ack(message)
      }
      return messages.length >= count
    })
    return messages
  }
}
