// Fixed work that the loads are compared with. It imports nothing of the broker. After a change, record the baseline again.

import assert from 'node:assert/strict'

/**
 * A figure for each part of the reference. CPU models differ more in their caches than in their cores, so the
 * parts are timed separately.
 */
export type Parts = Readonly<Record<'compute' | 'copy', number>>

const MESSAGE_COUNT = 512
const RECORD_BYTES = 256
const PIECE_BYTES = 16 * 1024

/** Each half is about as large as a backlog of the loads, and larger than the cache of one core. */
const memory = Buffer.alloc(6 * 1024 ** 2, 0x62)
const headers = Array.from({ length: 32 }, (_, opaque) => {
  const fields = {
    group: 'producers',
    topic: `topic-${opaque}`,
    queueId: '3',
    properties: 'KEYS\u0001order-1',
  }
  return Buffer.from(JSON.stringify({ code: 310, language: 'JAVA', opaque, fields }))
})
const crcTable = Int32Array.from({ length: 256 }, (_, byte) => Math.imul(byte, 0xedb88320))
const newestByTopic = new Map<string, { readonly record: Buffer; readonly offset: number }>()

/** Runs the reference once, and returns its CPU time per message in microseconds. */
export function referenceUs(): Parts {
  return { compute: cpuUsOf(compute), copy: cpuUsOf(copy) }
}

function cpuUsOf(part: () => void): number {
  const before = process.cpuUsage()
  part()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / MESSAGE_COUNT
}

/** Parses a header, looks up its topic, and writes a small record with a checksum that is computed like a CRC. */
function compute(): void {
  for (let index = 0; index < MESSAGE_COUNT; index++) {
    const header = headers[index % headers.length] ?? assert.fail()
    const { fields }: { fields: { topic: string; properties: string } } = JSON.parse(
      header.toString('latin1'),
    )
    const offset = (newestByTopic.get(fields.topic)?.offset ?? 0) + 1
    const record = Buffer.allocUnsafe(RECORD_BYTES)
    record.writeUInt32BE(header.readUInt32BE(0) + offset, 4)
    const end = 8 + header.copy(record, 8)
    record.write(fields.properties, end, 'latin1')
    let crc = -1
    // `readUInt8` is three times as fast in Node.js 24 as in 20, and the broker is not
    for (let at = 4; at < end; at++) crc = (crc >>> 8) ^ (crcTable[(crc ^ (record[at] ?? 0)) & 0xff] ?? 0)
    record.writeInt32BE(crc, 0)
    newestByTopic.set(fields.topic, { record, offset })
  }
}

/** Copies 6 KiB per message. */
function copy(): void {
  const half = memory.length / 2
  for (let at = 0; at < half; at += PIECE_BYTES) memory.copy(memory, half + at, at, at + PIECE_BYTES)
}
