import type { Http2Connection } from '../../../transport/http2/http2-connection.ts'
import { type Http2Stream, headerList } from '../../../transport/http2/http2-stream.ts'
import { Header } from './call-headers.ts'
import { GrpcStream } from './grpc-stream.ts'
import { GrpcStatus } from './status.ts'

const REASON = 'a call must be a POST with the content-type application/grpc'
const HEADERS = headerList({ ':status': 415, 'content-type': 'text/plain' })
const BODY = Buffer.from(`This port serves gRPC: ${REASON}\n`)

/** An HTTP request that is not a gRPC call. Once complete, it gets an explanation that a browser or curl shows. */
export class NonGrpcRequest extends GrpcStream {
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
