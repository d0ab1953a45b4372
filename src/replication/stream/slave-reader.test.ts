import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { encodeReport } from './ha-frame.ts'
import { encodeSlaveMessage, HANDSHAKE_MAGIC } from './handshake.ts'
import { SlaveReader } from './slave-reader.ts'

/** What a reader reports for bytes that arrive in pieces of this size. */
function read(bytes: Buffer, pieceBytes: number): string[] {
  const seen: string[] = []
  const reader = new SlaveReader({
    message: (content) => {
      seen.push(content.toString())
      if (seen.length === 2) reader.beginReports()
    },
    report: (offset) => seen.push(String(offset)),
    stranger: () => seen.push('stranger'),
  })
  for (let at = 0; at < bytes.length; at += pieceBytes) reader.consume(bytes.subarray(at, at + pieceBytes))
  return seen
}

describe('SlaveReader', () => {
  it('reads messages and reports in pieces of any size', () => {
    const messages = [{ proof: 'a' }, { proof: 'b' }]
    const reports = [5, 7, 9].map(encodeReport)
    const bytes = Buffer.concat([HANDSHAKE_MAGIC, ...messages.map(encodeSlaveMessage), ...reports])
    for (let pieceBytes = 1; pieceBytes <= bytes.length; pieceBytes++) {
      const seen = read(bytes, pieceBytes)
      assert.deepEqual(
        seen.slice(0, 2),
        messages.map((message) => JSON.stringify(message)),
      )
      assert.equal(seen.at(-1), '9')
    }
  })

  it('reads only the last report of a slave of RocketMQ that is in one piece', () => {
    const bytes = Buffer.concat([0, 5, 7].map(encodeReport))
    assert.deepEqual(read(bytes, 1), ['0', '5', '7'])
    assert.deepEqual(read(bytes, 24), ['0', '7'])
  })

  it('refuses everything else with the first wrong byte', () => {
    const size = Buffer.alloc(4)
    size.writeInt32BE(1024 * 1024 * 1024)
    for (const bytes of ['GET / HTTP/1.1\r\n\r\n', '\xff\xff', 'TERNMQ99'])
      assert.deepEqual(read(Buffer.from(bytes, 'latin1'), 1), ['stranger'])
    assert.deepEqual(read(Buffer.concat([HANDSHAKE_MAGIC, size, Buffer.alloc(100)]), 5), ['stranger'])
    const request = encodeCommand({ code: RequestCode.GET_BROKER_CONFIG, opaque: 1 })
    assert.deepEqual(read(request, request.length), ['stranger'], 'a client with the wrong port')
    assert.deepEqual(read(Buffer.concat([HANDSHAKE_MAGIC, Buffer.alloc(4)]), 5), ['stranger'])
  })
})
