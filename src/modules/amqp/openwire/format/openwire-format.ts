import { byteAt } from '../../../../protocol/bytes/big-endian.ts'
import type { JmsFormat } from '../../model/types/jms-format.ts'
import { encodeMap } from '../codec/primitives.ts'
import { Reader } from '../codec/reader.ts'
import { Writer } from '../codec/writer.ts'
import { decodeBody } from './bodies.ts'
import { decodeHead, IS_COMPRESSED_AT, OPENWIRE_FORMAT, seekHeaders, skipHeaders } from './stored-head.ts'

const reader = new Reader()

export const openWireFormat: JmsFormat = {
  id: OPENWIRE_FORMAT,
  headOf: decodeHead,

  bodyOf({ body, bodyAt, bodyEnd, head, headAt }) {
    return decodeBody(
      byteAt(head, headAt),
      head[headAt + IS_COMPRESSED_AT] !== 0,
      body.subarray(bodyAt, bodyEnd),
    )
  },

  groupOf(message) {
    const groupId = seekHeaders(reader, message).string()
    return groupId === undefined ? undefined : { groupId, groupSequence: reader.int() }
  },

  headWith(message, properties) {
    const all = encodeMap(new Map([...decodeHead(message).properties, ...properties]))
    skipHeaders(seekHeaders(reader, message))
    return new Writer().raw(message.head, message.headAt, reader.at).bytes(all).written
  },
}
