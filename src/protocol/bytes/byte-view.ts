/** For more bytes than this, `Buffer.copy` is faster than a loop. It creates an object for each call. */
const LOOP_BYTES_MAX = 384

/** Count and size limit of the small buffers whose DataViews are cached, as clients alternate between a few. */
const [SMALL_KEPT, SMALL_BYTES_MAX] = [8, 2048]

const EMPTY: Buffer = Buffer.alloc(0)

/**
 * A buffer with its DataView, cached until another buffer is used. Hot loops use it to process four
 * bytes at a time: V8 compiles a read or write of a DataView to one instruction, and access to each
 * single byte of a Buffer costs the same (copying 128 bytes takes 60 ns instead of 230).
 */
export class ByteView {
  buffer = EMPTY
  view = viewOf(EMPTY)

  of(buffer: Buffer): DataView {
    if (buffer !== this.buffer) {
      this.buffer = buffer
      // Reuse the newest view: several instances process the same socket data one after the other.
      if (lastUsed.buffer === buffer) this.view = lastUsed.view
      else this.view = lastUsed.view = buffer.length > SMALL_BYTES_MAX ? viewOf(buffer) : smallViewOf(buffer)
      lastUsed.buffer = buffer
    }
    return this.view
  }
}

/** The buffer that any `ByteView` has used last, with its view. */
const lastUsed = { buffer: EMPTY, view: viewOf(EMPTY) }

const smallViewCache = { buffers: [] as Buffer[], views: [] as DataView[], next: 0 }

function smallViewOf(buffer: Buffer): DataView {
  const { buffers, views, next } = smallViewCache
  for (let i = 0; i < buffers.length; i++) if (buffers[i] === buffer) return views[i] as DataView
  const view = viewOf(buffer)
  buffers[next] = buffer
  views[next] = view
  smallViewCache.next = (next + 1) % SMALL_KEPT
  return view
}

/**
 * Copies `[from, end)` of one buffer to `at` in another, which must have enough space.
 * @returns the end of the written range
 */
export function copyBytes(target: ByteView, at: number, source: ByteView, from: number, end: number): number {
  const bytes = end - from
  if (bytes > LOOP_BYTES_MAX) {
    source.buffer.copy(target.buffer, at, from, end)
    return at + bytes
  }
  const into = target.view
  const outOf = source.view
  let done = 0
  // Copy in little-endian, the processor's byte order, which saves two byte swaps.
  for (; done + 16 <= bytes; done += 16) {
    const first = outOf.getFloat64(from + done, true)
    const second = outOf.getFloat64(from + done + 8, true)
    // Doubles move eight bytes at once, but V8 may change the bits of a NaN. Copy the rest as integers.
    if (Number.isNaN(first) || Number.isNaN(second)) break
    into.setFloat64(at + done, first, true)
    into.setFloat64(at + done + 8, second, true)
  }
  for (; done + 4 <= bytes; done += 4) into.setInt32(at + done, outOf.getInt32(from + done, true), true)
  for (; done < bytes; done++) into.setUint8(at + done, outOf.getUint8(from + done))
  return at + bytes
}

/** Cache for `rangeOf`: the last buffer and its memory. Reading `.buffer` takes as long as creating the view. */
const rangeCache = { buffer: EMPTY, memory: EMPTY.buffer, at: 0 }

/** Like `subarray`, in a third of the time. The range must be within the buffer. */
export function rangeOf(buffer: Buffer, from: number, end: number): Uint8Array {
  if (buffer !== rangeCache.buffer) {
    rangeCache.buffer = buffer
    rangeCache.memory = buffer.buffer
    rangeCache.at = buffer.byteOffset
  }
  return new Uint8Array(rangeCache.memory, rangeCache.at + from, end - from)
}

/** Writes a safe integer as a big-endian int64 into a DataView. */
export function setInt64(view: DataView, at: number, value: number): void {
  view.setInt32(at, Math.floor(value / 4_294_967_296))
  view.setInt32(at + 4, value >>> 0)
}

export function viewOf(buffer: Buffer): DataView {
  return new DataView(buffer.buffer, buffer.byteOffset, buffer.length)
}
