import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { TestStompClient } from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'

/** A STOMP 1.2 connection that shows each frame. */
class Client extends TestStompClient {
  #receipts = 0
  #taken = 0

  /** Resolves with the first result that is not undefined, which it asks for after each frame. */
  async until(find) {
    while (find() === undefined) {
      assert.ok(!this.isClosed, `the connection is closed: ${JSON.stringify(this.frames.at(-1)?.headers)}`)
      await new Promise((onChange) => Object.assign(this, { onChange }))
    }
    return find()
  }

  /** Returns `RECEIPT` or `ERROR`. */
  async attempt(command, headers, body) {
    const receipt = `r${++this.#receipts}`
    this.send(command, { ...headers, receipt }, body)
    const isAnswer = (frame) => frame.headers['receipt-id'] === receipt || frame.command === 'ERROR'
    return (await this.until(() => this.frames.find(isAnswer))).command
  }

  async ask(command, headers, body) {
    assert.equal(await this.attempt(command, headers, body), 'RECEIPT', this.frames.at(-1).headers.message)
  }

  post(destination, body, headers) {
    return this.ask('SEND', { destination, ...headers }, body)
  }

  subscribe(destination, headers) {
    return this.ask('SUBSCRIBE', { id: destination, destination, ...headers })
  }

  /** Returns the headers and the `body` of each of the next messages. */
  async next(count) {
    const messages = () => this.frames.filter(({ command }) => command === 'MESSAGE').slice(this.#taken)
    const next = (await this.until(() => (messages().length >= count ? messages() : undefined))).slice(
      0,
      count,
    )
    this.#taken += count
    return next.map(({ body, headers }) => ({ ...headers, body: String(body) }))
  }

  /** Returns the last message. */
  async expect(...bodies) {
    const messages = await this.next(bodies.length)
    assert.deepEqual(
      messages.map(({ body }) => body),
      bodies,
    )
    return messages.at(-1)
  }
}

/** The connections of one check. Its destinations have its name. */
export class StompScene {
  #sockets = []

  constructor(name, broker) {
    this.name = name
    this.queue = `/queue/${name}`
    this.broker = broker
  }

  async open() {
    this.client = await this.connect()
  }

  async connect(headers) {
    const socket = connect(this.broker.ports.stomp, '127.0.0.1')
    this.#sockets.push(socket)
    const client = new Client({
      start: ({ closed, data }) => socket.on('data', data).on('close', closed).on('error', closed),
      write: (bytes) => socket.write(bytes),
    })
    client.send('CONNECT', { 'accept-version': '1.2', login: 'guest', passcode: 'guest', ...headers })
    assert.equal((await client.until(() => client.frames[0])).command, 'CONNECTED')
    return client
  }

  close() {
    for (const socket of this.#sockets) socket.destroy()
  }
}
