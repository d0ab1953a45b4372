import type { Http2Connection } from '../../../transport/http2/http2-connection.ts'
import { type Http2Stream, headerList } from '../../../transport/http2/http2-stream.ts'
import { Header } from './call-headers.ts'
import { GrpcStream } from './grpc-stream.ts'
import { GrpcStatus } from './status.ts'

const REASON = 'a call must be a POST with the content-type application/grpc'
const HEADERS = headerList({ ':status': 415, 'content-type': 'text/plain' })
const BODY = Buffer.from(`This port serves gRPC: ${REASON}\n`)

/** A request that is no call. When it has ended, it gets a text that a browser or curl shows. */
export class OtherRequest extends GrpcStream {
  readonly #wantsBody: boolean

  constructor(connection: Http2Connection, stream: Http2Stream) {
    super(connection, stream)
    this.#wantsBody = stream.headers[Header[':method']] !== 'HEAD'
  }

  override read(): void {}

  override inputEnded(): void {
    this.beginResponse(HEADERS)
    if (this.#wantsBody) this.write(BODY)
    this.fail(GrpcStatus.INTERNAL, REASON)
  }

  protected override get needsMessage(): boolean {
    return true
  }

  protected override accepts(): boolean {
    return false
  }

  protected override received(): void {}

  protected override closed(): void {}
}
