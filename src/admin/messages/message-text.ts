import { isUtf8 } from 'node:buffer'
import { MqError } from '../../base/errors.ts'
import { decompressBody } from '../../protocol/message/message-body.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { offsetMessageIdText } from '../../protocol/message/message-id.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { BODY_BYTES_MAX, bodyOf, keysOf } from '../dialects/message-content.ts'
import { displayed } from '../output/displayed.ts'
import { timeCells } from '../output/rows.ts'
import { JsonOnly, type Output, type Row, table, type Value, type VerbContext } from '../verb.ts'
import { contentCells } from './content-cells.ts'
import { idOf } from './resend/resend.ts'
import type { FoundMessage } from './topic-scan.ts'

type Context = Pick<VerbContext, 'clock' | 'dialects'>

/** The total size allowed for the long bodies of a message list, which stays in memory until it is printed. */
const LIST_BYTES_MAX = BODY_BYTES_MAX

/** Bodies up to this size are never truncated. */
const SHORT_BODY_BYTES = 1024

/** When a topic is browsed in pages, message bodies are truncated to this size. */
const PAGE_BODY_BYTES = 4096

/** A message as a row: position, properties, and its whole body as text. */
export function messageRow(message: MessageExt, context: Context): Row {
  return rowOf(message, context, contentCells(context, message, bodyOf(message)))
}

/** Returns a row formatter for one message list. If the list grows too large, it truncates bodies and warns. */
export function listRowFormatter(context: VerbContext): (found: FoundMessage) => Row {
  let restBytes = LIST_BYTES_MAX
  let isWarned = false
  return (found) => {
    const body = bodyOf(found.message)
    if (body.length <= Math.max(restBytes, SHORT_BODY_BYTES)) {
      if (body.length > SHORT_BODY_BYTES) restBytes -= body.length
      return recordOf(found, context, contentCells(context, found.message, body))
    }
    if (!isWarned)
      context.warn(
        `the bodies have more than ${LIST_BYTES_MAX / 2 ** 20} MiB together, so some are cut. ` +
          'To get them whole, use `message at` or `message export`',
      )
    isWarned = true
    return recordOf(found, context, contentCells(context, found.message, body, SHORT_BODY_BYTES))
  }
}

/** Formats a message as a row, truncating a long body. */
export function shortRow(found: FoundMessage, context: Context): Row {
  const body = bodyOf(found.message)
  return recordOf(found, context, contentCells(context, found.message, body, PAGE_BODY_BYTES))
}

/** Formats a message as a lossless row. It always has the cell `bodyBase64`, as CSV needs a fixed set of columns. */
export function exportedRow(found: FoundMessage, context: VerbContext): Row {
  const { body, sysFlag, queueId, queueOffset } = found.message
  try {
    const bytes = decompressBody(body, sysFlag, BODY_BYTES_MAX)
    const bodyBase64 = isUtf8(bytes) && !bytes.includes(0) ? undefined : bytes.toString('base64')
    return recordOf(found, context, { ...contentCells(context, found.message, bytes), bodyBase64 })
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    context.warn(
      `${found.broker}/${queueId}@${queueOffset} is exported with its body as stored: ${error.message}`,
    )
    const cells = { body: `<${error.message}>`, bodyBase64: body.toString('base64') }
    return recordOf(found, context, { ...cells, isBodyCompressed: new JsonOnly(true) })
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
  return { ...table(rows, columns), spare: ['id', 'tag', 'keys'] }
}

function rowOf(message: MessageExt, context: Context, body: Row): Row {
  const { topic, queueId, queueOffset, properties, reconsumeTimes } = message
  return {
    topic,
    queue: queueId,
    offset: queueOffset,
    id: idOf(message),
    tag: properties.get(PropertyName.TAGS) ?? '',
    keys: properties.get(PropertyName.KEYS) ?? '',
    keyList: new JsonOnly(keysOf(message)),
    ...timeCells('stored', message.storeTimestamp, context.clock),
    ...(reconsumeTimes > 0 && { retries: reconsumeTimes }),
    ...body,
    propertyMap: new JsonOnly(Object.fromEntries(properties)),
  }
}

/** Formats a message row as one line, for commands that print messages while they run. */
export function lineOf(row: Row, ...more: readonly Value[]): string {
  const { queue, offset, stored, tag, keys, body } = displayed(row)
  const marks = [tag, keys].filter((mark) => mark !== '').join(' ')
  const fields = [stored, ...more].join(' ')
  return `${queue}@${offset} ${fields}${marks === '' ? '' : ` [${marks}]`} ${body}`
}

/** Returns all fields of a message as an output record. */
export function messageRecord(found: FoundMessage, context: Context): Row {
  return recordOf(found, context, contentCells(context, found.message, bodyOf(found.message)))
}

function recordOf({ message, broker }: FoundMessage, context: Context, body: Row): Row {
  const { bornHost, storeHost, bornTimestamp, properties } = message
  return {
    topic: message.topic,
    broker,
    ...rowOf(message, context, body),
    offsetId: offsetMessageIdText({ host: storeHost, offset: message.commitLogOffset }),
    ...timeCells('born', bornTimestamp, context.clock),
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
