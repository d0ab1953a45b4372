import { MqError } from '../../base/errors.ts'
import type { File } from '../../base/host.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { decodeMessage, type MessageExt } from '../../protocol/message/message-codec.ts'

/**
 * An entry of DLedger's log (DLedgerEntryCoder): magic 4, size of the entry 4, index 8, term 8,
 * position 8, channel 4, chain CRC 4, body CRC 4, size of the body 4. The body is a record of the
 * CommitLog, or empty in the first entry of a new leader.
 */
const HEAD_BYTES = 48
const SIZE_AT = 4
const BODY_SIZE_AT = 44
const ENTRY_MAGIC = 1

/** Magic of the entry that fills the rest of a file. */
const BLANK_MAGIC = -1

/** How the entries of a file end. `blank`: the next file continues. `zeros`: the log ends. */
export interface LedgerEnd {
  readonly kind: 'blank' | 'zeros' | 'damage'
  /** Position in the file. */
  readonly at: number
}

/**
 * Reads the messages in a file of DLedger's log.
 * @param begin offset of the file in the log
 * @throws the disk's error
 */
export function readLedgerFile(file: File, begin: number, visit: (message: MessageExt) => void): LedgerEnd {
  const fileBytes = file.sizeSync()
  const head = Buffer.alloc(HEAD_BYTES)
  for (let at = 0; ; ) {
    file.readSync(head.fill(0), at)
    const bytes = int32At(head, SIZE_AT)
    const bodyBytes = bytes - HEAD_BYTES
    if (!isEntry(head) || at + bytes > fileBytes) return { kind: endKindOf(head, fileBytes - at), at }
    if (bodyBytes > 0) {
      const body = Buffer.alloc(bodyBytes)
      file.readSync(body, at + HEAD_BYTES)
      const message = messageIn(body)
      if (message?.commitLogOffset !== begin + at + HEAD_BYTES) return { kind: 'damage', at }
      visit(message)
    }
    at += bytes
  }
}

function isEntry(head: Buffer): boolean {
  const bodyBytes = int32At(head, BODY_SIZE_AT)
  return (
    int32At(head, 0) === ENTRY_MAGIC && bodyBytes >= 0 && int32At(head, SIZE_AT) === HEAD_BYTES + bodyBytes
  )
}

function endKindOf(head: Buffer, restBytes: number): LedgerEnd['kind'] {
  const magic = int32At(head, 0)
  const bytes = int32At(head, SIZE_AT)
  if (magic === BLANK_MAGIC && bytes === restBytes) return 'blank'
  return magic === 0 && bytes === 0 ? 'zeros' : 'damage'
}

/** Decodes an entry's message; undefined if the record is damaged. */
function messageIn(body: Buffer): MessageExt | undefined {
  try {
    const message = decodeMessage(body)
    return message.storeSizeBytes === body.length ? message : undefined
  } catch (error) {
    if (error instanceof MqError && error.kind === 'badRecord') return undefined
    throw error
  }
}
