/** Characters that mean nothing to sh, bash, zsh and fish. */
const PLAIN = /^[\w@+:,./%-][\w@+:,./%=-]*$/

/** A text as one word of a shell command. */
export function shellWord(text: string): string {
  // fish reads a backslash inside of single quotes as an escape
  return PLAIN.test(text) ? text : `'${text.replace(/['\\]/g, "'\\$&'")}'`
}
