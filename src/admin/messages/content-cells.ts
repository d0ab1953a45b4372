import { isUtf8 } from 'node:buffer'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import type { Content } from '../../protocol/model/dialect.ts'
import { isText, textOrHex } from '../dialects/message-content.ts'
import { withDisplay } from '../output/displayed.ts'
import { JsonOnly, type Row, type VerbContext } from '../verb.ts'

const NULL = '<null>'

/**
 * The cells for the body of a message. If a protocol has encoded a key, headers or a null value in the message, also
 * those, and what people see instead of the encoded form.
 * @param bytesMax a longer body is cut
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
  // a key and headers that are in the body can have megabytes, and are cut with it
  const isWhole = body.length - (value?.length ?? 0) <= bytesMax
  const exact = isWhole && {
    ...(key && { keyBase64: new JsonOnly(key.toString('base64')) }),
    headerList: new JsonOnly(content.headers.map(headerJson)),
  }
  const headers = isWhole
    ? content.headers.map(([name, bytes]) => [name, bytes ? textOrHex(bytes) : NULL])
    : []
  return withDisplay(
    { ...cells, ...exact, ...(!value && { isBodyNull: new JsonOnly(true) }) },
    {
      ...(key && {
        keys: key.length > bytesMax ? `${textOrHex(startOf(key, bytesMax))}...` : textOrHex(key),
      }),
      ...(value?.length !== body.length && {
        bodyBase64: new JsonOnly(null),
        isBodyCut: new JsonOnly(false),
        ...(value ? bodyCells(value, bytesMax) : { body: NULL }),
      }),
      properties: [...headers, ...content.properties].map((pair) => pair.join('=')).join(' '),
      propertyMap: new JsonOnly(Object.fromEntries(content.properties)),
    },
  )
}

function headerJson([name, bytes]: Content['headers'][number]): object {
  return {
    name,
    value: bytes && textOrHex(bytes),
    ...(bytes && !isText(bytes) && { valueBase64: bytes.toString('base64') }),
  }
}

/** Bytes that are not UTF-8 are lost in the text, so such a body also comes as Base64. */
export function bodyCells(whole: Buffer, bytesMax: number): Row {
  const isCut = whole.length > bytesMax
  const bytes = isCut ? startOf(whole, bytesMax) : whole
  return {
    body: isCut ? `${bytes}...` : bytes.toString(),
    ...(!isUtf8(bytes) && { bodyBase64: new JsonOnly(bytes.toString('base64')) }),
    ...(isCut && { isBodyCut: new JsonOnly(true), bodyBytes: new JsonOnly(whole.length) }),
  }
}

/** Ends before a character that does not fit. */
function startOf(bytes: Buffer, bytesMax: number): Buffer {
  let end = bytesMax
  while (end > bytesMax - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return bytes.subarray(0, end)
}
