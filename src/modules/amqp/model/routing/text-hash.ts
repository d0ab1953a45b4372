/** FNV-1a over UTF-16 code units. Do not change it: consistent-hash exchanges would reassign their keys. */
export function hashOf(text: string, at = 0, end = text.length): number {
  let hash = 0x811c9dc5 | 0
  for (let index = at; index < end; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  return hash
}

/** Spreads a hash evenly between 0 and 1, both excluded, with the finalizer of MurmurHash3. */
export function fractionOf(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35)
  return (((twice ^ (twice >>> 16)) >>> 0) + 0.5) / 2 ** 32
}
