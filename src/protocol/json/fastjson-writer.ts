import type { FastJson } from './fastjson.ts'
import { LazyList, LazyTable, materialize } from './lazy-json.ts'

/** Writes a value without white space. Omits null and undefined fields, like fastjson. */
export function writeFastJson(value: FastJson): string {
  switch (typeof value) {
    case 'string':
      return JSON.stringify(value)
    case 'number':
      return Number.isFinite(value) ? String(value) : 'null'
    case 'bigint':
    case 'boolean':
      return String(value)
    case 'undefined':
      return 'null'
    default:
  }
  if (value === null) return 'null'
  if (value instanceof LazyTable || value instanceof LazyList) return writeFastJson(materialize(value))
  if (Array.isArray(value) || value instanceof Set) return `[${Array.from(value, writeFastJson).join(',')}]`
  const parts: string[] = []
  for (const [key, field] of entriesOf(value)) {
    if (field !== null && field !== undefined) parts.push(`${writeFastJson(key)}:${writeFastJson(field)}`)
  }
  return `{${parts.join(',')}}`
}

/** Like `writeFastJson`, as UTF-8 bytes for a body. */
export function fastJsonBytes(value: FastJson): Buffer {
  return Buffer.from(writeFastJson(value))
}

/**
 * Writes a value like RocketMQ's configuration files: one field per line, indented by tabs, no space after the colon.
 * Lists of simple values and tables with numeric keys are written in one line.
 * @param indent of the line in which the value begins
 */
export function prettyFastJson(value: FastJson, indent = ''): string {
  const parts: string[] = []
  putPretty(value, indent, (text) => parts.push(text))
  return parts.join('')
}

/** Like `prettyFastJson`, as UTF-8 bytes. Also works if the result is too long for a string. */
export function prettyFastJsonBytes(value: FastJson): Buffer {
  const pieces: Buffer[] = []
  let piece = ''
  putPretty(value, '', (text) => {
    piece += text
    if (piece.length < PIECE_LENGTH) return
    pieces.push(Buffer.from(piece))
    piece = ''
  })
  pieces.push(Buffer.from(piece))
  return pieces.length === 1 ? (pieces[0] as Buffer) : Buffer.concat(pieces)
}

const PIECE_LENGTH = 1024 * 1024

type TextSink = (text: string) => void

function putPretty(value: FastJson, indent: string, put: TextSink): void {
  if (typeof value !== 'object' || value === null) put(writeFastJson(value))
  else if (value instanceof LazyTable || value instanceof LazyList) putPretty(materialize(value), indent, put)
  else if (Array.isArray(value) || value instanceof Set) putList(Array.from(value), indent, put)
  else putObject(value, indent, put)
}

function putList(items: readonly FastJson[], indent: string, put: TextSink): void {
  if (!items.some((item) => typeof item === 'object' && item !== null)) {
    put(writeFastJson(items))
    return
  }
  const inner = `${indent}\t`
  for (const [index, item] of items.entries()) {
    put(`${index === 0 ? '[' : ','}\n${inner}`)
    putPretty(item, inner, put)
  }
  put(`\n${indent}]`)
}

function putObject(value: object, indent: string, put: TextSink): void {
  const fields = entriesOf(value).filter(([, field]) => field !== null && field !== undefined)
  if (fields.length === 0) {
    put('{}')
    return
  }
  const inner = `${indent}\t`
  const line = fields.every(([key]) => typeof key === 'number') ? '' : `\n${inner}`
  if (fields.every(([, field]) => typeof field !== 'object')) {
    const parts = fields.map(([key, field]) => `${writeFastJson(key)}:${writeFastJson(field)}`)
    put(`{${line}${parts.join(`,${line}`)}\n${indent}}`)
    return
  }
  for (const [index, [key, field]] of fields.entries()) {
    put(`${index === 0 ? '{' : ','}${line}${writeFastJson(key)}:`)
    putPretty(field, inner, put)
  }
  put(`\n${indent}}`)
}

function entriesOf(value: object): (readonly [FastJson, FastJson])[] {
  return value instanceof Map ? [...value] : Object.entries(value)
}
