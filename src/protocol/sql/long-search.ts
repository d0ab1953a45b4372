/**
 * Returns a search for a long text that takes linear time (Knuth, Morris and Pratt). The search of
 * Node.js can take the product of both lengths if the text has more than 250 bytes.
 */
export function longSearch(text: Buffer): (source: Buffer, at: number, end: number) => boolean {
  /** The KMP failure table: for each match length, the longest shorter match that it ends with. */
  const shorter = new Uint16Array(text.length + 1)
  const extended = (length: number, byte: number | undefined): number => {
    let matched = length
    while (matched > 0 && text[matched] !== byte) matched = shorter[matched] as number
    return text[matched] === byte ? matched + 1 : 0
  }
  for (let length = 1; length < text.length; length++)
    shorter[length + 1] = extended(shorter[length] as number, text[length])
  return (source, at, end) => {
    let matched = 0
    for (let next = at; next < end && matched < text.length; next++) matched = extended(matched, source[next])
    return matched === text.length
  }
}
