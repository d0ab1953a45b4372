// Wraps a batch entry (message-batch.ts) as a message for the holding queue in RabbitMQ. The body is unchanged, so that
// it passes the same size limits. The rest of the entry is in the header `start`.
import { MqError } from '../../../../base/errors.ts'
import { skipValue, writeTable } from '../codec/field-table.ts'
import { BASIC_CLASS, BODY_FRAME, EMPTY_FRAME_BYTES, FRAME_END, HEADER_FRAME } from '../codec/frames.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { WireWriter } from '../codec/wire-writer.ts'

const HEADERS_AND_DELIVERY_MODE = 0x3000
const PERSISTENT = 2

/** Encodes a batch entry as a header frame and body frames, for channel 1. */
export function* holdingQueueFrames(entry: Buffer, frameBytesMax: number): Iterable<Buffer> {
  const reader = new WireReader(entry)
  reader.shortstr()
  reader.shortstr()
  reader.longstr()
  const header = new WireWriter().short(BASIC_CLASS).short(0).longlong(reader.long())
  writeTable(header.short(HEADERS_AND_DELIVERY_MODE), { start: entry.subarray(0, reader.at) })
  yield frameOf(HEADER_FRAME, header.octet(PERSISTENT).bytes)
  const step = frameBytesMax - EMPTY_FRAME_BYTES
  for (let at = reader.at; at < entry.length; at += step)
    yield frameOf(BODY_FRAME, entry.subarray(at, at + step))
}

/** Reads the batch entry's bytes before the body from the `start` header of a holding queue message. */
export function readEntryStart(head: WireReader): Buffer {
  head.short()
  head.enterNested()
  for (; head.at < head.end; skipValue(head))
    if (head.shortstr() === 'start') {
      head.octet()
      return Buffer.from(head.longstr())
    }
  throw new MqError('refused', 'a held message was not written by this command')
}

function frameOf(type: number, payload: Buffer): Buffer {
  return new WireWriter().octet(type).short(1).longstr(payload).octet(FRAME_END).bytes
}
