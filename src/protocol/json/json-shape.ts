/** Maximum nesting. `JSON.parse` needs up to 60 times the size of a text that consists of brackets. */
const DEPTH_MAX = 32
const VALUES_MAX = 200_000

const [QUOTE, COMMA, BACKSLASH] = [0x22, 0x2c, 0x5c]
const [OPEN_BRACKET, CLOSE_BRACKET, OPEN_BRACE, CLOSE_BRACE] = [0x5b, 0x5d, 0x7b, 0x7d]

/** Returns the limit that JSON exceeds, without parsing it. Undefined if there is none. */
export function exceededLimitOf(json: Uint8Array, valuesMax: number = VALUES_MAX): string | undefined {
  const count = valueCountOf(json)
  if (count === undefined) return `${DEPTH_MAX} levels`
  return count > valuesMax ? `${valuesMax} values` : undefined
}

/** Counts the values in JSON without parsing it. Undefined if it is nested too deeply. */
export function valueCountOf(json: Uint8Array): number | undefined {
  let [depth, count] = [0, 0]
  for (let at = 0; at < json.length && depth <= DEPTH_MAX; at++) {
    const byte = json[at]
    if (byte === QUOTE) at = stringEnd(json, at)
    else if (byte === COMMA) count++
    else if (byte === CLOSE_BRACKET || byte === CLOSE_BRACE) depth--
    else if (byte === OPEN_BRACKET || byte === OPEN_BRACE) {
      depth++
      count++
    }
  }
  return depth > DEPTH_MAX ? undefined : count
}

function stringEnd(json: Uint8Array, start: number): number {
  let at = start + 1
  while (at < json.length && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1
  return at
}
