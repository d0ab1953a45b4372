import { MqError } from '../../../../base/errors.ts'

export const VERSIONS = ['1.2', '1.1', '1.0'] as const
export type Version = (typeof VERSIONS)[number]

export type Headers = ReadonlyMap<string, string>

/** The header escapes of STOMP 1.2. NUL becomes a space, because it has no escape and would end the frame. */
const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
  ':': '\\c',
  '\0': ' ',
}
const ESCAPED: Readonly<Record<string, string>> = { '\\\\': '\\', '\\n': '\n', '\\r': '\r', '\\c': ':' }
const SPECIAL = /[\\\n\r:\0]/g

/** Encodes a header line as in STOMP 1.2. Returns '' if the value is undefined. */
export function lineOf(name: string, value: string | number | undefined): string {
  return value === undefined ? '' : `${escaped(name)}:${escaped(String(value))}\n`
}

export function linesOf(headers: Iterable<readonly [string, string | number | undefined]>): string {
  let lines = ''
  for (const [name, value] of headers) lines += lineOf(name, value)
  return lines
}

/**
 * Converts header lines from STOMP 1.2 to another version. A line break that it cannot encode becomes a space. For 1.0,
 * headers with a colon in their name are dropped, because a client would misread them.
 */
export function linesIn(version: Version, lines: string): string {
  if (version === '1.2') return lines
  if (version === '1.1') return lines.replace(/\\./g, (pair) => (pair === '\\r' ? ' ' : pair))
  let plain = ''
  for (const [name, value] of headersOf(lines))
    if (!/[:\r\n]/.test(name)) plain += `${name}:${value.replace(/[\r\n]/g, ' ')}\n`
  return plain
}

/** Parses header lines in the encoding of STOMP 1.2. */
export function headersOf(lines: string): Map<string, string> {
  const headers = new Map<string, string>()
  for (const line of lines.split('\n')) if (line !== '') addLine(headers, line, '1.2')
  return headers
}

/**
 * Parses a header line. Of repeated headers, the first counts. 1.0 clients write `name: value`. @throws MqError
 * badHeader
 */
export function addLine(headers: Map<string, string>, line: string, version: Version): void {
  const colon = line.indexOf(':')
  if (colon < 1) throw new MqError('badHeader', 'a header needs a name and a colon')
  const read = version === '1.0' ? trimmed : unescaped
  const name = read(line.slice(0, colon))
  if (name !== '' && !headers.has(name)) headers.set(name, read(line.slice(colon + 1)))
}

/** Returns a header's value. @throws MqError badHeader if it is missing */
export function required(headers: Headers, name: string): string {
  const value = headers.get(name)
  if (value === undefined) throw new MqError('badHeader', `the header ${name} is missing`)
  return value
}

/** Reads an optional integer header. @throws MqError badHeader */
export function integerOf(headers: Headers, name: string, min = 0): number | undefined {
  const text = headers.get(name)
  if (text === undefined) return undefined
  if (!/^ *-?\d{1,19} *$/.test(text) || Number(text) < min)
    throw new MqError('badHeader', `the header ${name} must be an integer of at least ${min}`)
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER)
}

/** Reads an optional boolean header in any letter case, because Python clients write `True`. */
export function flagOf(headers: Headers, name: string): boolean | undefined {
  const text = headers.get(name)
  return text === undefined ? undefined : text.toLowerCase() === 'true'
}

/** Decodes the escapes in a header. @throws MqError badHeader */
export function unescaped(text: string): string {
  return text.includes('\\') ? text.replace(/\\.?/gs, characterOf) : text
}

function characterOf(pair: string): string {
  const character = ESCAPED[pair]
  if (character === undefined) throw new MqError('badHeader', `a header has the undefined escape ${pair}`)
  return character
}

function escaped(text: string): string {
  return text.search(SPECIAL) < 0 ? text : text.replace(SPECIAL, escapeOf)
}

function escapeOf(character: string): string {
  return ESCAPES[character] as string
}

function trimmed(text: string): string {
  return text.trim()
}
