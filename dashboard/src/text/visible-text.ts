/**
 * Control characters, which browsers draw as boxes, and the marks that reorder the text after them, so that `fdp.exe`
 * can read `exe.pdf`. Right-to-left scripts need none of them.
 */
const HIDDEN = /(?![\t\n\r])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu

/** Writes such characters as escapes, like the command line. */
export function visibleText(text: string): string {
  return text.replace(HIDDEN, (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
