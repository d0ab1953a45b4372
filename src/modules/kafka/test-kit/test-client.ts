import assert from 'node:assert/strict'
import type { Connection } from '../../../base/host.ts'
import { type AnyApi, API_VERSIONS_KEY, type Api, isFlexible } from '../gateway/codec/api.ts'
import type { Draft } from '../gateway/codec/schema.ts'
import { WireReader } from '../gateway/codec/wire-reader.ts'
import { WireWriter } from '../gateway/codec/wire-writer.ts'

interface Expected {
  readonly api: AnyApi
  readonly version: number
  readonly correlationId: number
  resolve(response: unknown): void
  reject(error: Error): void
}

function newestOf(api: AnyApi): number {
  return api.versionMaxByName ?? api.versionMax
}

/** Returns the frame of a request. */
export function requestFrame<Request>(
  api: Api<Request, unknown>,
  request: Draft<Request>,
  { version = newestOf(api), correlationId = 0, clientId = 'test' } = {},
): Buffer {
  const writer = new WireWriter().begin()
  writer.int32(0)
  writer.int16(api.key)
  writer.int16(version)
  writer.int32(correlationId)
  writer.string(clientId)
  writer.isFlexible = isFlexible(api, version)
  writer.emptyTags()
  api.request.write(writer, request, version)
  writer.endFrame()
  return writer.take()
}

/** A client that sends single requests, over any connection. By default it uses the newest version that names topics. */
export class TestKafkaClient {
  clientId = 'test'
  isClosed = false
  readonly connection: Connection
  readonly #expected: Expected[] = []
  #input: Buffer = Buffer.alloc(0)
  #count = 0

  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      data: (chunk) => this.#received(chunk),
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
        for (const { reject } of this.#expected.splice(0)) reject(new Error('the connection is closed'))
      },
    })
  }

  /** Rejects if the connection is closed before the response. */
  ask<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
    version: number = newestOf(api),
  ): Promise<Response> {
    if (this.isClosed) return Promise.reject(new Error('the connection is closed'))
    this.tell(api, request, version)
    return new Promise((resolve, reject) =>
      this.#expected.push({ api, version, correlationId: this.#count, resolve, reject }),
    )
  }

  /** Sends a request that has no response. */
  tell<Request>(api: Api<Request, unknown>, request: Draft<Request>, version: number = newestOf(api)): void {
    const { clientId } = this
    this.connection.write(requestFrame(api, request, { version, correlationId: ++this.#count, clientId }))
  }

  close(): void {
    this.connection.destroy()
  }

  #received(chunk: Buffer): void {
    this.#input = Buffer.concat([this.#input, chunk])
    while (this.#input.length >= 4 && this.#input.length >= 4 + this.#input.readInt32BE(0)) {
      const end = 4 + this.#input.readInt32BE(0)
      const expected = this.#expected.shift()
      assert.ok(expected, 'a response without a request')
      const { api, correlationId, version } = expected
      const reader = new WireReader().begin(this.#input, 4, end, isFlexible(api, version))
      assert.equal(reader.int32(), correlationId, 'responses are in the order of their requests')
      if (api.key !== API_VERSIONS_KEY) reader.skipTags()
      expected.resolve(api.response.read(reader, version))
      assert.equal(reader.at, end, `the response of ${api.name} is longer than its schema`)
      this.#input = this.#input.subarray(end)
    }
  }
}
