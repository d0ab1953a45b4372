import type { Verb } from '#ternmq/admin/verb.ts'

/** Valid values for all verbs, by the form or the name of an option. */
const samples: Readonly<Record<string, string>> = {
  '<topic>': 'orders',
  '<group>': 'billing',
  '<name>': 'orders',
  '<broker>': 'broker-a',
  '<file>': 'cluster.yaml',
  '<host:port>': '127.0.0.1:1',
  '<n>': '1',
  '<id>': '7F000001000000000000000000000000',
  '<offsetId>': '7F00000100000001000000000000FFFF',
  '<subject>': 'User:shop',
  '<resource>': 'Topic:orders',
  '<identity>': 'c:b:0',
  '<folder>': '/nowhere',
}

/** Values that make long verbs short. */
const ends: Readonly<Record<string, string>> = {
  max: '1',
  times: '1',
  count: '1',
  from: '0',
  seconds: '1',
  warmSeconds: '0',
  rate: '50',
  intervalSeconds: '1',
  to: '0',
  queue: '0',
  offset: '0',
  perm: '6',
  method: 'get',
  // invalid, so that `tls create` writes no files
  host: 'a:1',
}

/** Value for a form. */
function sampleOf(form: string): string {
  return samples[form] ?? (form.includes('|') ? (form.split('|')[0] ?? '') : 'x')
}

/** A valid command line for a verb, about the topic `orders` and the group `billing`. */
export function wordsFor({ noun, name, options, positional, destroys }: Verb): string[] {
  const given = positional.map((each) => {
    const form = options[each]?.form ?? ''
    return (form === '<group>' ? undefined : ends[each]) ?? sampleOf(form)
  })
  const flags = Object.entries(options).flatMap(([each, { form, isRequired }]) => {
    // `message send` has a rate only for files
    if (positional.includes(each) || (each === 'rate' && 'file' in options)) return []
    const value = ends[each] ?? (isRequired ? sampleOf(form) : undefined)
    const flag = `--${each.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
    return value === undefined ? [] : [flag, value]
  })
  return [...(noun === '' ? [] : [noun]), name, ...given, ...flags, ...(destroys ? ['--yes'] : [])]
}
