/** Matches white space and the next valid JSON token. Escapes per string are capped to avoid a stack overflow. */
const TOKEN =
  /[ \t\n\r]*(?:[{}[\],:]|"[ !#-[\]-\uffff]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[ !#-[\]-\uffff]*){0,1000000}"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)?/y

/** The last characters of the tokens that can begin a JSON value. */
const VALUE_TOKEN_ENDS = '{["0123456789el'

/**
 * Parses JSON that a person has written. The errors of `JSON.parse` can lack the position, and quote the text,
 * which can have passwords.
 * @param fault makes the error for an offset in the text
 */
export function parseUserJson(text: string, fault: (problem: string, at: number) => Error): unknown {
  try {
    return JSON.parse(text)
  } catch {
    const end = validEnd(text)
    const blanks = text.slice(end).search(/[^ \t\n\r]/)
    if (blanks < 0) throw fault('invalid JSON: the text ends too early', end)
    if (text[end - 1] === ',' && /[\]}]/.test(text.charAt(end + blanks)))
      throw fault('invalid JSON: remove the comma before the closing bracket', end - 1)
    throw fault(
      'invalid JSON. Look for a comment, or a wrong comma, quote, backslash or bracket',
      end + blanks,
    )
  }
}

/** Returns the offset at which the valid beginning of a JSON text ends. */
function validEnd(text: string): number {
  const closers: string[] = []
  let expected = VALUE_TOKEN_ENDS
  for (let end = 0; ; end = TOKEN.lastIndex) {
    TOKEN.lastIndex = end
    TOKEN.test(text)
    const last = text.charAt(TOKEN.lastIndex - 1)
    if (TOKEN.lastIndex === end || !expected.includes(last)) return end
    expected = expectedAfter(last, expected, closers)
  }
}

/** Returns the token ends that may follow `last`. Updates `closers`, the stack of expected closing brackets. */
function expectedAfter(last: string, expected: string, closers: string[]): string {
  if (last === '{' || last === '[') {
    closers.push(last === '{' ? '}' : ']')
    return last === '{' ? '"}' : `${VALUE_TOKEN_ENDS}]`
  }
  if (last === ',' && closers.at(-1) === '}') return '"'
  if (last === ',' || last === ':') return VALUE_TOKEN_ENDS
  if (last === '"' && !expected.startsWith(VALUE_TOKEN_ENDS)) return ':'
  if (last === closers.at(-1)) closers.pop()
  return closers.length > 0 ? `,${closers.at(-1)}` : ''
}
