import { D } from '../codec/descriptors.ts'
import { FrameWriter } from '../codec/frames.ts'
import { NO_BYTES } from '../codec/reader.ts'
import { Writer } from '../codec/writer.ts'

type Name = keyof typeof D

/** A number is a `uint`, and an array a described list. */
export type Field = null | boolean | number | string | Buffer | readonly [Name, ...Field[]]

export function frame(name: Name, fields: readonly Field[] = [], payload = NO_BYTES, channel = 0): Buffer {
  const writer = new FrameWriter().frame(channel, D[name])
  for (const field of fields) write(writer, field)
  return writer.end().raw(payload).seal().bytes
}

/** A message with only this body. */
export function valued(value: Field): Buffer {
  return write(new Writer().descriptor(D.amqpValue), value).bytes
}

export function producing(handle: number, target: Field): Buffer {
  return frame('attach', [`link-${handle}`, handle, false, null, null, ['source'], target])
}

export function consuming(handle: number, source: Field, messageBytesMax = 0): Buffer {
  return frame('attach', [
    `link-${handle}`,
    handle,
    true,
    null,
    null,
    source,
    ['target'],
    null,
    null,
    null,
    messageBytesMax,
  ])
}

export function transfer(
  id: number,
  payload: Buffer,
  { handle = 0, isSettled = false, hasMore = false, isAborted = false, state = null as Field } = {},
): Buffer {
  return frame(
    'transfer',
    [handle, id, NO_BYTES, 0, isSettled, hasMore, null, state, null, isAborted],
    payload,
  )
}

/** Credit and window count from the beginning of the link and the session. */
export function flow(handle: number, credit: number, { window = 10_000, isDrain = false } = {}): Buffer {
  return frame('flow', [0, window, 0, 10_000, handle, 0, credit, null, isDrain])
}

/** The broker counts the transactions of a connection from 1. */
export function transactionId(count: number): Buffer {
  return Buffer.from([0, 0, 0, count])
}

function write(writer: Writer, field: Field): Writer {
  if (field === null) return writer.null()
  if (typeof field === 'boolean') return writer.flag(field)
  if (typeof field === 'number') return writer.uint(field)
  if (typeof field === 'string') return writer.text(field)
  if (Buffer.isBuffer(field)) return writer.binary(field)
  const [name, ...items] = field
  writer.list(D[name])
  for (const item of items) write(writer, item)
  return writer.end()
}
