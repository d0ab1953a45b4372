// A driver is a program that offers one official gRPC client to the checks. It reads requests as
// lines of JSON, runs them concurrently, and writes responses as lines of JSON that begin with `=`.
//
//     request    {"id", "op", "client", ...}   `client` is a name that `op: producer`, `simple` or `push` gives
//     response   {"id", "result"} or {"id", "error"}
//     event      {"client", "message"}         a push consumer has got a message, or a producer was asked about one
//
// | op | further fields | result |
// |---|---|---|
// | producer | topic, accessKey, secretKey | |
// | simple, push | the same, group, filter, isSql | |
// | send | topic, body, tag, keys, properties, messageGroup, deliveryMs, transaction | id, recallHandle |
// | recall | topic, recallHandle | id |
// | receive | seconds | messages: id, body, tag, keys, properties, messageGroup, attempt |
// | ack, invisible | messageId of the last delivery, seconds | |
// | stop | | |
//
// `transaction` is `commit`, `rollback` or `open`. A message with the property `verdict` = `no` fails in
// a push consumer, and is rolled back if the server asks about it. All others succeed and are committed.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'

/** The process of a driver. */
export class Driver {
  #process
  #calls = new Map()
  #clients = new Map()
  #lastId = 0
  #failure

  constructor([command, ...args]) {
    this.#process = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    createInterface(this.#process.stdout).on('line', (line) => this.#take(line))
    this.#process.stdin.on('error', (error) => this.#fail(error))
    this.#process.on('error', (error) => this.#fail(error))
    this.#process.on('close', (code, signal) =>
      this.#fail(new Error(`the driver ended with ${signal ?? code}`)),
    )
  }

  /**
   * Starts a client.
   * @returns `call(op, fields)`, and `seen` with the messages of its events
   */
  async start(kind, fields) {
    const name = `${kind}-${this.#clients.size}`
    const client = { seen: [], call: (op, more) => this.#call({ ...more, op, client: name }) }
    this.#clients.set(name, client)
    await client.call(kind, fields)
    return client
  }

  #call(request) {
    if (this.#failure) return Promise.reject(this.#failure)
    const id = ++this.#lastId
    this.#process.stdin.write(`${JSON.stringify({ ...request, id })}\n`)
    return new Promise((resolve, reject) => this.#calls.set(id, { op: request.op, resolve, reject }))
  }

  #take(line) {
    if (!line.startsWith('=')) return void process.stderr.write(`${line}\n`)
    const { id, result, error, client, message } = JSON.parse(line.slice(1))
    if (message) return void this.#clients.get(client).seen.push(message)
    const call = this.#calls.get(id)
    this.#calls.delete(id)
    if (error === undefined) call.resolve(result)
    else call.reject(new Error(`${call.op}: ${error}`))
  }

  #fail(error) {
    this.#failure ??= error
    for (const { reject } of this.#calls.values()) reject(error)
  }
}
