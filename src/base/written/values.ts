/** `true` or `false` in any letter case; undefined for any other text. */
export function booleanOf(text: string): boolean | undefined {
  const word = text.toLowerCase()
  return word === 'true' || word === 'false' ? word === 'true' : undefined
}

/** A range of numbers that includes both ends. */
export interface Bounds {
  readonly min: number
  readonly max: number
}

/** Undefined unless the text is a decimal integer within the bounds. */
export function integerOf(text: string, { max, min }: Bounds): number | undefined {
  const value = /^-?\d+$/.test(text) ? Number(text) : Number.NaN
  return min <= value && value <= max ? value : undefined
}

/** Returns the entry of `words` that equals the text, ignoring case; undefined if there is none. */
export function wordOf<Word extends string>(text: string, words: readonly Word[]): Word | undefined {
  return words.find((word) => word.toLowerCase() === text.toLowerCase())
}
