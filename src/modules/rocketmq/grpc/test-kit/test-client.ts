import { createHmac } from 'node:crypto'
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2'
import { Duplex } from 'node:stream'
import type { Connection } from '../../../../base/host.ts'
import { type Codec, type Draft, decode, encodeFramed } from '../codec/codec.ts'
import { methods, SERVICE } from '../codec/generated/service.ts'
import type { MethodName, RequestOf } from '../methods.ts'

export type ResponseOf<Name extends MethodName> = ReturnType<(typeof methods)[Name]['response']['read']>

const codecs: {
  [Name in MethodName]: { request: Codec<RequestOf<Name>>; response: Codec<ResponseOf<Name>> }
} = methods

/** Headers of a call. Undefined omits a default one. */
export type TestHeaders = Readonly<Record<string, string | undefined>>

/** Returns the headers that sign a call. */
export function signedBy(accessKey: string, secret: string, dateTime = '20260101T000000Z'): TestHeaders {
  const signature = createHmac('sha1', secret).update(dateTime).digest('hex').toUpperCase()
  const authorization = `MQv2-HMAC-SHA1 Credential=${accessKey}, SignedHeaders=x-mq-date-time, Signature=${signature}`
  return { authorization, 'x-mq-date-time': dateTime }
}

/** A call of a test, with what has arrived so far. */
export class TestCall<Name extends MethodName> {
  readonly stream: ClientHttp2Stream
  readonly responses: ResponseOf<Name>[] = []
  /** The status of gRPC itself. Undefined until it has arrived. */
  grpcStatus: number | undefined
  grpcMessage = ''
  isClosed = false
  /** Resolves when the stream is closed, for any reason. */
  readonly ended: Promise<this>
  readonly #name: Name
  #rest: Buffer = Buffer.alloc(0)

  constructor(name: Name, stream: ClientHttp2Stream) {
    this.#name = name
    this.stream = stream
    const takeStatus = (headers: Record<string, unknown>): void => {
      if (headers['grpc-status'] !== undefined) this.grpcStatus = Number(headers['grpc-status'])
      this.grpcMessage = decodeURIComponent(String(headers['grpc-message'] ?? ''))
      // as gRPC's libraries do
      if (this.grpcStatus !== undefined) stream.end()
    }
    stream.on('response', takeStatus).on('trailers', takeStatus)
    stream.on('data', (chunk: Buffer) => this.#read(chunk))
    stream.on('error', (error) => {
      this.grpcMessage = error.message
    })
    this.ended = new Promise((resolve) => {
      stream.on('close', () => {
        this.isClosed = true
        resolve(this)
      })
    })
  }

  send(request: Draft<RequestOf<Name>>): this {
    this.stream.write(encodeFramed(codecs[this.#name].request, request))
    return this
  }

  #read(chunk: Buffer): void {
    let rest = Buffer.concat([this.#rest, chunk])
    while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
      const end = 5 + rest.readUInt32BE(1)
      this.responses.push(decode(codecs[this.#name].response, rest.subarray(5, end)))
      rest = rest.subarray(end)
    }
    this.#rest = rest
  }
}

/** A gRPC client for tests, over a real or a simulated connection. */
export class TestGrpcClient {
  readonly connection: Connection
  readonly session: ClientHttp2Session
  headers: TestHeaders
  isClosed = false

  constructor(
    connection: Connection,
    headers: TestHeaders = {},
    settings: { initialWindowSize?: number } = {},
  ) {
    this.connection = connection
    this.headers = {
      'x-mq-client-id': 'test-client',
      'x-mq-language': 'JAVA',
      'x-mq-client-version': '5.2.2',
      ...headers,
    }
    const socket = new Duplex({
      read: () => undefined,
      writev: (chunks, done) => {
        if (!this.isClosed) connection.write(Buffer.concat(chunks.map(({ chunk }) => chunk)))
        done()
      },
    })
    connection.start({
      data: (chunk) => socket.push(Buffer.from(chunk)),
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
        socket.push(null)
      },
    })
    socket.on('end', () => socket.destroy()).on('close', () => connection.end())
    this.session = connect('http://broker', {
      createConnection: () => socket,
      settings,
      maxSessionMemory: 1024,
    })
    // each call reports its own end
    this.session.on('error', () => undefined)
  }

  /** Begins a call, without sending a request. */
  open<Name extends MethodName>(name: Name, headers: TestHeaders = {}): TestCall<Name> {
    const own = { ':method': 'POST', ':path': `/${SERVICE}/${name}`, 'content-type': 'application/grpc' }
    return new TestCall(name, this.session.request({ ...own, ...this.headers, ...headers }))
  }

  /** Sends the only request of a call. */
  post<Name extends MethodName>(
    name: Name,
    request: Draft<RequestOf<Name>>,
    headers?: TestHeaders,
  ): TestCall<Name> {
    const call = this.open(name, headers).send(request)
    call.stream.end()
    return call
  }

  /** Returns the first response. Rejects if there is none. */
  async ask<Name extends MethodName>(
    name: Name,
    request: Draft<RequestOf<Name>>,
    headers?: TestHeaders,
  ): Promise<ResponseOf<Name>> {
    const { grpcMessage, grpcStatus, responses } = await this.post(name, request, headers).ended
    if (responses[0]) return responses[0]
    throw new Error(`${name} has ended with the status ${grpcStatus}: ${grpcMessage}`)
  }

  destroy(): void {
    this.connection.destroy()
    this.session.destroy()
  }
}
