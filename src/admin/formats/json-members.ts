import { MqError } from '../../base/errors.ts'

const JSON_TOKEN_PATTERN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g

/**
 * The members of a JSON object, with their values as they are written: `JSON.parse` would round an id
 * of 20 digits, and turn 1.10 into 1.1.
 * @param what the object, for errors
 * @throws MqError invalidParameter
 */
export function jsonMembers(json: string, what: string): [name: string, value: string][] {
  if (!isObject(json)) throw new MqError('invalidParameter', `${what} must be one JSON object`)
  const members: [string, string][] = []
  let [depth, from] = [0, 0]
  let name: string | undefined
  for (const { 0: token, index } of json.matchAll(JSON_TOKEN_PATTERN)) {
    if (depth === 1 && (token === ',' || token === '}') && name !== undefined) {
      members.push([name, json.slice(from, index).trim()])
      name = undefined
    } else if (depth === 1 && token === ':') from = index + 1
    else if (depth === 1 && token.startsWith('"')) name ??= JSON.parse(token)
    depth += DEPTH_CHANGE_BY_TOKEN[token.charAt(0)] ?? 0
  }
  return members
}

const DEPTH_CHANGE_BY_TOKEN: Readonly<Record<string, number>> = { '{': 1, '[': 1, '}': -1, ']': -1 }

/** Converts a raw JSON value to text: a string is unquoted, `null` is empty, and anything else stays as written. */
export function jsonText(value: string): string {
  if (value === 'null') return ''
  return value.startsWith('"') ? JSON.parse(value) : value
}

function isObject(json: string): boolean {
  try {
    JSON.parse(json)
    return json.trimStart().startsWith('{')
  } catch {
    return false // its message would quote the content
  }
}
