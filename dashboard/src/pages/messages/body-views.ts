const BYTES_PER_LINE = 16

/** Deeper JSON would be mostly indentation. */
const DEPTH_MAX = 40

const JSON_TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g

/**
 * Indents JSON. It keeps the tokens, as `JSON.stringify` would round numbers of 64 bits.
 * @returns undefined for a text that is not JSON
 */
export function indentedJson(text: string): string | undefined {
  if (!isJson(text)) return undefined
  let depth = 0
  const newLine = (): string => `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`
  const parts = (text.match(JSON_TOKENS) ?? []).map((token) => {
    if (token === '{' || token === '[') {
      depth++
      return token + newLine()
    }
    if (token === '}' || token === ']') {
      depth--
      return newLine() + token
    }
    if (token === ',') return token + newLine()
    return token === ':' ? ': ' : token
  })
  return parts.join('')
}

/** Lines with a position, 16 bytes, and those of them that are ASCII. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < bytes.length; at += BYTES_PER_LINE) {
    const line = [...bytes.subarray(at, at + BYTES_PER_LINE)]
    const digits = line
      .map((byte) => byte.toString(16).padStart(2, '0'))
      .join('')
      .replace(/.{4}/g, '$& ')
    const letters = line.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.'))
    lines.push(`${at.toString(16).padStart(4, '0')}  ${digits.padEnd(40)} ${letters.join('')}`)
  }
  return lines.join('\n')
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch (error) {
    if (error instanceof SyntaxError) return false
    throw error
  }
}
