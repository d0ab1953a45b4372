/** Characters that mean nothing to sh, bash, zsh and fish. */
const PLAIN = /^[\w@+:,./%-][\w@+:,./%=-]*$/

/** Characters that a terminal or a page would act on, or not show. */
const NON_PRINTING = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u

const ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** Quotes a text as one shell word on one line. Control characters need `$'...'`, as in bash and zsh. */
export function shellWord(text: string): string {
  if (NON_PRINTING.test(text)) return `$'${Array.from(text, escaped).join('')}'`
  // Escape backslashes too, because the fish shell interprets them inside single quotes.
  return PLAIN.test(text) ? text : `'${text.replace(/['\\]/g, "'\\$&'")}'`
}

function escaped(character: string): string {
  if (!NON_PRINTING.test(character) && !"'\\!".includes(character)) return character
  const octal = (byte: number): string => `\\${byte.toString(8).padStart(3, '0')}`
  return ESCAPES[character] ?? Array.from(Buffer.from(character), octal).join('')
}
