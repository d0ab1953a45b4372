import type { Connection } from '#ternmq/base/host.ts'
import { FrameReader } from '#ternmq/protocol/frame/frame.ts'
import { HeaderScan } from '#ternmq/protocol/frame/header-scan.ts'

/** The header is valid during the call. */
export type OnFrame = (header: HeaderScan, bytes: number) => void

const header = new HeaderScan()

/** Reports the remoting frames of a connection before it passes them on. */
export function tapFrames(
  connection: Connection,
  on: { readonly written: OnFrame; readonly read: OnFrame },
): Connection {
  const [write, start] = [connection.write.bind(connection), connection.start.bind(connection)]
  const [written, read] = [passing(on.written), passing(on.read)]
  connection.write = (bytes) => write(written(bytes))
  connection.start = (events) => start({ ...events, data: (chunk) => events.data(read(chunk)) })
  return connection
}

function passing(onFrame: OnFrame): (chunk: Buffer) => Buffer {
  const reader = new FrameReader()
  return (chunk) => {
    for (reader.push(chunk); reader.next(); ) {
      header.read(reader.buffer, reader.headerAt, reader.headerEnd, reader.serializeType)
      onFrame(header, 8 + reader.bodyEnd - reader.headerAt)
    }
    return chunk
  }
}
