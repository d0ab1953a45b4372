/** Characters that control a terminal, change the direction of text, or cannot be seen. */
const HIDDEN = String.raw`[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]`

/** Scripts whose spelling needs U+200C and U+200D. */
const JOINING_SCRIPTS = 'Arab Syrc Nkoo Mong Deva Beng Guru Gujr Orya Taml Telu Knda Mlym Sinh Mymr Khmr Tibt'

/** Hidden characters that are part of a visible character. DI is Default_Ignorable_Code_Point. */
const NEEDED_INVISIBLES = [
  // Joiners within composed emoji.
  String.raw`(?<=\p{Extended_Pictographic}[\ufe0f\p{Emoji_Modifier}]?)\u200d(?=\p{Extended_Pictographic})`,
  // Tag characters of regional flags.
  String.raw`(?<=\u{1f3f4})[\u{e0030}-\u{e0039}\u{e0061}-\u{e007a}]{3,7}\u{e007f}`,
  // Variation selectors of emoji, ideographs and Mongolian letters.
  String.raw`(?<=[\p{Extended_Pictographic}\p{Ideographic}\p{sc=Mong}])(?<!\p{DI})\p{Variation_Selector}`,
  String.raw`\ufe0f(?=\u20e3)`,
  String.raw`(?<=\p{sc=Mong})(?<!\p{DI})\u180e`,
  String.raw`(?<=(?!\p{DI})[${JOINING_SCRIPTS.replace(/(\w+) ?/g, '\\p{sc=$1}')}](?:(?!\p{DI})\p{M}){0,3})[\u200c\u200d]`,
  // Arabic and similar number and verse signs, which Unicode classes as format characters but which are visible.
  String.raw`[\u0600-\u0605\u06dd\u070f\u0890\u0891\u08e2\u{110bd}\u{110cd}]`,
]

const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** Precomputed escapes of U+0000 to U+009F, because binary data can need millions of them. */
const CONTROL_ESCAPES: readonly string[] = Array.from({ length: 0xa0 }, (_, code) =>
  escapeOf(String.fromCharCode(code)),
)

/** Output pieces are joined once there are this many, because each takes more memory than its text. */
const PIECES_MAX = 4096

/** Pattern for the characters that may need escaping. Compiled on first use, as most commands print only ASCII. */
let unusualPattern: RegExp | undefined

/**
 * Escapes a text into one line that cannot control a terminal. All text from clients, servers and files goes through
 * here. Hidden characters become JSON escapes, so a JSON line keeps its meaning. It is idempotent.
 */
export function terminalText(text: string): string {
  if (!/[^ -~]/.test(text)) return text
  unusualPattern ??= new RegExp(
    `(?=${HIDDEN})(?:(\\p{Cc}{1,${PIECES_MAX}})|(${NEEDED_INVISIBLES.join('|')})|[^])`,
    'gu',
  )
  const pieces: string[] = []
  let [shown, end] = ['', 0]
  unusualPattern.lastIndex = 0
  for (let match = unusualPattern.exec(text); match !== null; match = unusualPattern.exec(text)) {
    const [found, controls, needed] = match
    pieces.push(text.slice(end, match.index))
    if (controls === undefined) pieces.push(needed ?? escapeOf(found))
    else for (let i = 0; i < controls.length; i++) pieces.push(CONTROL_ESCAPES[controls.charCodeAt(i)] ?? '')
    end = unusualPattern.lastIndex
    if (pieces.length >= PIECES_MAX) shown += pieces.splice(0).join('')
  }
  return shown + pieces.join('') + text.slice(end)
}

/** Like `terminalText`, but keeps line breaks. Only for a text whose line breaks all come from this program. */
export function terminalLines(text: string): string {
  return /[^\n -~]/.test(text) ? text.split('\n').map(terminalText).join('\n') : text
}

/**
 * Like `terminalText`, for an error with advice or a stack below it. Only line breaks before an indent
 * are kept, so that no part of it looks like the next message.
 */
export function terminalMessage(text: string): string {
  return text
    .split(/\n(?= )/)
    .map(terminalText)
    .join('\n')
}

function escapeOf(character: string): string {
  const hexOf = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return SHORT_ESCAPES[character] ?? character.split('').map(hexOf).join('')
}
