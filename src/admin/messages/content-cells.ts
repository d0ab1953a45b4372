import { isUtf8 } from 'node:buffer'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import type { ClientMessageView } from '../../protocol/model/dialect.ts'
import { isText, textOrHex } from '../dialects/message-content.ts'
import { withDisplay } from '../output/displayed.ts'
import { JsonOnly, type Row, type VerbContext } from '../verb.ts'

const NULL_TEXT = '<null>'

/**
 * Builds the output cells for a message body. If a protocol has encoded a key, headers or a null value in the message,
 * adds cells for them in decoded form.
 * @param bytesMax a longer body is truncated
 */
export function contentCells(
  { dialects }: Pick<VerbContext, 'dialects'>,
  { properties }: MessageExt,
  body: Buffer,
  bytesMax = Number.POSITIVE_INFINITY,
): Row {
  const cells = bodyCells(body, bytesMax)
  const content = dialects.contentOf({ properties, body: () => body })
  if (!content) return cells
  const { key, value } = content
  // Count a key and headers that are stored in the body towards the size limit, as they can be megabytes long.
  const isWhole = body.length - (value?.length ?? 0) <= bytesMax
  const exact = isWhole && {
    ...(key && { keyBase64: new JsonOnly(key.toString('base64')) }),
    headerList: new JsonOnly(content.headers.map(headerJson)),
  }
  const headers = isWhole
    ? content.headers.map(([name, bytes]) => [name, bytes ? textOrHex(bytes) : NULL_TEXT])
    : []
  return withDisplay(
    { ...cells, ...exact, ...(!value && { isBodyNull: new JsonOnly(true) }) },
    {
      ...(key && {
        keys: key.length > bytesMax ? `${textOrHex(truncateUtf8(key, bytesMax))}...` : textOrHex(key),
      }),
      ...(value?.length !== body.length && {
        bodyBase64: new JsonOnly(null),
        isBodyCut: new JsonOnly(false),
        ...(value ? bodyCells(value, bytesMax) : { body: NULL_TEXT }),
      }),
      properties: [...headers, ...content.properties].map((pair) => pair.join('=')).join(' '),
      propertyMap: new JsonOnly(Object.fromEntries(content.properties)),
    },
  )
}

function headerJson([name, bytes]: ClientMessageView['headers'][number]): object {
  return {
    name,
    value: bytes && textOrHex(bytes),
    ...(bytes && !isText(bytes) && { valueBase64: bytes.toString('base64') }),
  }
}

/** Builds the cells for a body. A body that is not valid UTF-8 is also given as Base64, since text would lose bytes. */
export function bodyCells(whole: Buffer, bytesMax: number): Row {
  const isCut = whole.length > bytesMax
  const bytes = isCut ? truncateUtf8(whole, bytesMax) : whole
  return {
    body: isCut ? `${bytes}...` : bytes.toString(),
    ...(!isUtf8(bytes) && { bodyBase64: new JsonOnly(bytes.toString('base64')) }),
    ...(isCut && { isBodyCut: new JsonOnly(true), bodyBytes: new JsonOnly(whole.length) }),
  }
}

/** Truncates UTF-8 bytes at a character boundary. */
function truncateUtf8(bytes: Buffer, bytesMax: number): Buffer {
  let end = bytesMax
  while (end > bytesMax - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return bytes.subarray(0, end)
}
