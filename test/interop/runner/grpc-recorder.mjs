// Passes gRPC calls on unchanged, and writes one of each kind to a file (test/vectors/grpc/README.md).
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:http2'
import { hostname, networkInterfaces, release } from 'node:os'
import { dirname } from 'node:path'
import { decode } from '../../../dist/modules/rocketmq/grpc/codec/codec.js'
import { methods } from '../../../dist/modules/rocketmq/grpc/codec/generated/service.js'

/** Longer calls are left out, to keep the files small. */
const CALL_BYTES_MAX = 2500
const PREFIX_BYTES = 5
const KIND_FIELDS = ['code', 'clientType', 'messageType', 'resolution', 'source', 'type']

/** Listens for plain HTTP/2 on a free loopback port. */
export class Recorder {
  #server = createServer()
  #sessions = []
  #calls = []
  #kept

  /** @param port of the gRPC server on loopback */
  static async start(port) {
    const recorder = new Recorder()
    recorder.#server.on('session', (session) => recorder.#serve(session, port))
    await once(recorder.#server.listen(0, '127.0.0.1'), 'listening')
    return recorder
  }

  get port() {
    return this.#server.address().port
  }

  /** Keeps the calls as they are now. Later ones would show what a restart does to the proxy. */
  stopKeeping() {
    this.#kept ??= this.#calls.map((call) => ({
      ...call,
      sent: [...call.sent],
      received: [...call.received],
    }))
  }

  async close(file) {
    this.stopKeeping()
    for (const session of this.#sessions) session.destroy()
    this.#server.close()
    const byKind = new Map()
    for (const call of this.#kept.filter(isWorthKeeping)) {
      const [requests, responses] = [messagesIn(call.sent), messagesIn(call.received)]
      const kind = kindOf(call, requests, responses)
      if (!byKind.has(kind)) byKind.set(kind, `${JSON.stringify(lineOf(call, requests, responses))}\n`)
    }
    await mkdir(dirname(file), { recursive: true })
    await writeFile(file, [...byKind.values()].join(''))
  }

  #serve(session, port) {
    const server = connect(`http://127.0.0.1:${port}`)
    this.#sessions.push(session, server)
    tie(session, server)
    session.on('stream', (stream, headers) => this.#calls.push(passOn(stream, headers, server)))
  }
}

/** An error or the end of one side ends the other, whose peer then sees it. */
function tie(one, other) {
  one.on('error', () => other.destroy()).on('close', () => other.close())
  other.on('error', () => one.destroy()).on('close', () => one.close())
}

function passOn(stream, headers, server) {
  const call = { headers, sent: [], received: [] }
  const request = server.request(headers)
  stream.on('data', (chunk) => call.sent.push(chunk)).pipe(request)
  stream.on('error', () => request.destroy()).on('close', () => request.close())
  request.on('error', () => stream.destroy())
  request.on('trailers', (trailers) => {
    call.trailers = trailers
  })
  request.on('response', (response) => {
    call.response = response
    if (stream.destroyed || stream.closed) return
    if ('grpc-status' in response) return stream.respond(response, { endStream: true })
    stream.respond(response, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers(call.trailers ?? {}))
    request.on('data', (chunk) => call.received.push(chunk)).pipe(stream)
  })
  return call
}

function isWorthKeeping({ response, sent, received }) {
  const size = [...sent, ...received].reduce((sum, chunk) => sum + chunk.length, 0)
  return response !== undefined && size <= CALL_BYTES_MAX
}

function messagesIn(chunks) {
  const messages = []
  for (let rest = Buffer.concat(chunks); rest.length >= PREFIX_BYTES; ) {
    const end = PREFIX_BYTES + rest.readUInt32BE(1)
    messages.push(rest.subarray(PREFIX_BYTES, end))
    rest = rest.subarray(end)
  }
  return messages
}

/** Calls are of one kind if they have the same method, fields, codes and types, and the same `x-case`. */
function kindOf({ headers, response }, requests, responses) {
  const name = headers[':path'].split('/').at(-1)
  const shapes = (codec, messages) => [...new Set(messages.map((each) => shapeOf(decode(codec, each))))]
  return JSON.stringify([
    ...[name, headers['x-case'], response['grpc-status']],
    ...[shapes(methods[name].request, requests), shapes(methods[name].response, responses)],
  ])
}

/** The names of the fields that a decoded message has, with the values of some. */
function shapeOf(value) {
  if (Array.isArray(value)) return [...new Set(value.map(shapeOf))].join()
  if (typeof value !== 'object' || Buffer.isBuffer(value)) return ''
  return Object.entries(value)
    .filter(([name, field]) => (typeof field === 'number' ? KIND_FIELDS.includes(name) : field))
    .map(([name, field]) => `${name}(${typeof field === 'number' ? field : shapeOf(field)})`)
    .join()
}

function lineOf({ headers, response, trailers }, requests, responses) {
  const { ':path': path, ':method': _, ':scheme': __, ':authority': ___, ...metadata } = headers
  const clientId = metadata['x-mq-client-id']?.replace(hostname(), 'host')
  return {
    client: `${metadata['x-mq-language']} ${metadata['x-mq-client-version']}`,
    method: path.split('/').at(-1),
    headers: { ...metadata, 'x-mq-client-id': clientId },
    requests: requests.map(anonymous),
    responseHeaders: response,
    responses: responses.map(anonymous),
    trailers,
  }
}

/** Replaces the addresses and the kernel version of this machine by zeros. */
function hide(text) {
  const zeros = (part) => part.replaceAll(/\w/g, '0')
  const outer = Object.values(networkInterfaces())
    .flat()
    .filter(({ internal }) => !internal)
  const parts = [release(), ...outer.map(({ address }) => address)]
  return (
    parts
      .reduce((hidden, part) => hidden.replaceAll(part, zeros(part)), text)
      // the message id of a gRPC client has a MAC address after its version
      .replaceAll(/(?<=[" ]01)[0-9A-F]{12}(?=[0-9A-F]{20})/g, zeros)
      // a remoting client begins its message ids with its IPv6 address
      .replaceAll(/[0-9A-F]{32}(?=[0-9A-F]{24}(?![0-9A-F]))/g, zeros)
  )
}

/** @returns base64, with text of the same length for the name and the addresses of this machine */
function anonymous(message) {
  const name = hostname()
  const length = String.fromCharCode(name.length)
  const text = hide(message.toString('latin1'))
    .replaceAll(length + name, length + 'h'.repeat(name.length))
    .replaceAll(`${name}@`, `${'h'.repeat(name.length)}@`)
    // a recall handle is "v1 ..." in base64, and has a message id
    .replaceAll(/djEg[\w-]+/g, (handle) =>
      Buffer.from(hide(Buffer.from(handle, 'base64url').toString('latin1')), 'latin1').toString('base64url'),
    )
  return Buffer.from(text, 'latin1').toString('base64')
}
