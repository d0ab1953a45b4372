import { isUtf8 } from 'node:buffer'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { decompressBody } from '../../protocol/message/message-body.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { offsetMessageIdText } from '../../protocol/message/message-id.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { EXTRAS, ExtrasFlag } from '../../protocol/message/record-extras.ts'
import { timeCells } from '../output/rows.ts'
import { idOf } from '../resend/resend.ts'
import { JsonOnly, type Output, type Row, record, table, type Value, type VerbContext } from '../verb.ts'
import type { FoundMessage } from './topic-scan.ts'

const BODY_BYTES_MAX = 16 * 1024 * 1024

/** A list is in memory until it is printed. Its long bodies may have this many bytes together. */
const LIST_BYTES_MAX = BODY_BYTES_MAX

/** Bodies up to this size are always whole. */
const SHORT_BODY_BYTES = 1024

/** Bodies of a page are cut at this size. */
const PAGE_BODY_BYTES = 4096

/** A message as a row: position, properties, and its whole body as text. */
export function messageRow(message: MessageExt, clock: Clock): Row {
  return rowOf(message, clock, bodyCells(bodyOf(message)))
}

/** Returns `messageRecord` for the messages of one list. If the list is too large, it cuts bodies and warns. */
export function listedRows({
  clock,
  warn,
}: Pick<VerbContext, 'clock' | 'warn'>): (found: FoundMessage) => Row {
  let restBytes = LIST_BYTES_MAX
  let isWarned = false
  return (found) => {
    const body = bodyOf(found.message)
    if (body.length <= Math.max(restBytes, SHORT_BODY_BYTES)) {
      if (body.length > SHORT_BODY_BYTES) restBytes -= body.length
      return recordOf(found, clock, bodyCells(body))
    }
    if (!isWarned)
      warn(
        `the bodies have more than ${LIST_BYTES_MAX / 2 ** 20} MiB together, so some are cut. ` +
          'To get them whole, use `message at` or `message export`',
      )
    isWarned = true
    return recordOf(found, clock, cutCells(body, SHORT_BODY_BYTES))
  }
}

/** `messageRecord` with the start of a long body. */
export function shortRow(found: FoundMessage, clock: Clock): Row {
  const body = bodyOf(found.message)
  return recordOf(
    found,
    clock,
    body.length > PAGE_BODY_BYTES ? cutCells(body, PAGE_BODY_BYTES) : bodyCells(body),
  )
}

/** `messageRecord` that loses nothing, and always has the cell `bodyBase64`, as CSV needs its column. */
export function exportedRow(found: FoundMessage, { clock, warn }: Pick<VerbContext, 'clock' | 'warn'>): Row {
  const { body, sysFlag, queueId, queueOffset } = found.message
  try {
    const bytes = decompressBody(body, sysFlag, BODY_BYTES_MAX)
    const bodyBase64 = isUtf8(bytes) && !bytes.includes(0) ? undefined : bytes.toString('base64')
    return recordOf(found, clock, { body: bytes.toString(), bodyBase64 })
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    warn(`${found.broker}/${queueId}@${queueOffset} is exported with its body as stored: ${error.message}`)
    const cells = { body: `<${error.message}>`, bodyBase64: body.toString('base64') }
    return recordOf(found, clock, { ...cells, isBodyCompressed: new JsonOnly(true) })
  }
}

/** A table of messages. */
export function messageTable(rows: readonly Row[]): Output & { kind: 'table' } {
  const hasBrokers = rows.some(({ broker }) => broker !== rows[0]?.broker)
  const columns = [
    ...(hasBrokers ? ['broker'] : []),
    'queue',
    'offset',
    'id',
    'tag',
    'keys',
    'stored',
    'body',
  ]
  return { ...bodyTable(rows, columns), spare: ['id', 'tag', 'keys'] }
}

/** A table with bodies, in which people can tell a null value from an empty one. */
export function bodyTable(rows: readonly Row[], columns: readonly string[]): Output & { kind: 'table' } {
  const shown = rows.map((row) => (row.isBodyNull ? { ...row, body: shownBody(row) } : row))
  return { ...table(shown, columns), jsonRows: rows }
}

/** The start of a body. It ends before a character that does not fit. */
function cutCells(bytes: Buffer, bytesMax: number): Row {
  let end = bytesMax
  while (end > bytesMax - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  const start = bodyCells(bytes.subarray(0, end))
  return {
    ...start,
    body: `${start.body}...`,
    isBodyCut: new JsonOnly(true),
    bodyBytes: new JsonOnly(bytes.length),
  }
}

/** Bytes that are not UTF-8 are lost in the text, so such a body also comes as Base64. */
function bodyCells(bytes: Buffer): Row {
  const body = bytes.toString()
  return isUtf8(bytes) ? { body } : { body, bodyBase64: new JsonOnly(bytes.toString('base64')) }
}

function rowOf(message: MessageExt, clock: Clock, body: Row): Row {
  const { topic, queueId, queueOffset, properties, reconsumeTimes } = message
  return {
    topic,
    queue: queueId,
    offset: queueOffset,
    id: idOf(message),
    tag: properties.get(PropertyName.TAGS) ?? '',
    keys: properties.get(PropertyName.KEYS) ?? '',
    keyList: new JsonOnly(keysOf(message)),
    ...timeCells('stored', message.storeTimestamp, clock),
    ...(reconsumeTimes > 0 && { retries: reconsumeTimes }),
    ...body,
    ...(isBodyNull(message) && { isBodyNull: new JsonOnly(true) }),
    propertyMap: new JsonOnly(Object.fromEntries(properties)),
  }
}

/** Whether it is a Kafka record with a null value, which deletes its key in a compacted topic. */
function isBodyNull({ body, properties }: MessageExt): boolean {
  const extras = properties.get(EXTRAS) ?? '0'
  const flags = Number(extras[0])
  const extrasBytes = flags & ExtrasFlag.IN_BODY ? Number(extras.slice(1)) : 0
  return (flags & ExtrasFlag.NULL_VALUE) !== 0 && body.length === extrasBytes
}

/** The body of a row for people. */
function shownBody({ body, isBodyNull }: Row): Value {
  return isBodyNull ? '<null>' : body
}

/** All fields of one message, as a result. */
export function messageOutput(
  found: FoundMessage,
  { clock, isJson }: Pick<VerbContext, 'clock' | 'isJson'>,
): Output {
  const row = messageRecord(found, clock)
  return record(isJson ? row : { ...row, body: shownBody(row) })
}

/** The keys that a message can be found by. */
export function keysOf({ properties }: MessageExt): string[] {
  return (properties.get(PropertyName.KEYS) ?? '').split(' ').filter((key) => key !== '')
}

/** A row of a message as one line, for output while a verb runs. */
export function lineOf(row: Row, ...more: readonly Value[]): string {
  const { queue, offset, stored, tag, keys } = row
  const marks = [tag, keys].filter((mark) => mark !== '').join(' ')
  const fields = [stored, ...more].join(' ')
  return `${queue}@${offset} ${fields}${marks === '' ? '' : ` [${marks}]`} ${shownBody(row)}`
}

/** All fields of a message. */
export function messageRecord(found: FoundMessage, clock: Clock): Row {
  return recordOf(found, clock, bodyCells(bodyOf(found.message)))
}

function recordOf({ message, broker }: FoundMessage, clock: Clock, body: Row): Row {
  const { bornHost, storeHost, bornTimestamp, properties } = message
  return {
    topic: message.topic,
    broker,
    ...rowOf(message, clock, body),
    offsetId: offsetMessageIdText({ host: storeHost, offset: message.commitLogOffset }),
    ...timeCells('born', bornTimestamp, clock),
    bornHost: `${bornHost.ip}:${bornHost.port}`,
    storeHost: `${storeHost.ip}:${storeHost.port}`,
    sizeBytes: message.storeSizeBytes,
    sysFlag: message.sysFlag,
    flag: message.flag,
    reconsumeTimes: message.reconsumeTimes,
    properties: [...properties].map(([name, value]) => `${name}=${value}`).join(' '),
  }
}

/** The decompressed body as UTF-8. For a body that cannot be read, the error. */
export function bodyText(message: MessageExt): string {
  return bodyOf(message).toString()
}

/** Returns the body of a message as bytes. */
export function bodyOf({ body, sysFlag }: MessageExt): Buffer {
  try {
    return decompressBody(body, sysFlag, BODY_BYTES_MAX)
  } catch (error) {
    return Buffer.from(`<${messageOf(error)}>`)
  }
}
