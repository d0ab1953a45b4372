import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Checker, Symbol as Named, Type } from 'typescript/unstable/sync'
import { SymbolFlags } from 'typescript/unstable/sync'
import { readModules } from './compiler.ts'

const root = dirname(fileURLToPath(import.meta.resolve('ternmq/package.json')))

/** TypeFormatFlags: no truncation, and the meaning of a type alias instead of its name. */
const FORMAT = 1 | 8388608

interface Section {
  readonly title: string
  /** Exported types of `ternmq/client`. */
  readonly types: readonly string[]
  readonly text: string
}

const sections: readonly Section[] = [
  {
    title: 'Connection',
    types: ['ConnectOptions'],
    text: 'Options of `connect(options)`.',
  },
  { title: 'TLS', types: ['TlsOptions'], text: 'The option `tls` of `connect`.' },
  {
    title: 'Producer',
    types: ['ProducerOptions'],
    text: 'Options of `client.producer(options)`, `client.sequencedProducer(options)` and `client.transactionProducer(options)`.',
  },
  { title: 'Batches of single sends', types: ['LingerOptions'], text: 'The option `linger` of a producer.' },
  {
    title: 'Message',
    types: ['Message'],
    text: 'Fields of a message, as `producer.send(message)` takes it.',
  },
  {
    title: 'Send',
    types: ['SendOptions'],
    text: 'Options of `producer.send(message, options)`, `sendBatch`, `sendOneway` and `request`. Without `hashKey`, `queueIndex`, `queue` and `select`, the producer uses the queues in turn.',
  },
  {
    title: 'Transaction producer',
    types: ['TransactionProducerOptions', 'TransactionOptions'],
    text: 'Further options of `client.transactionProducer(options)`, and of its `send(message, execute, options)`.',
  },
  { title: 'Consumer', types: ['ConsumerOptions'], text: 'Options of `client.consumer(options)`.' },
  {
    title: 'Pull',
    types: ['PullOptions'],
    text: 'Options of `pull(options)` of all consumers.',
  },
  { title: 'Pop consumer', types: ['PopOptions'], text: 'Options of `client.pop(options)`.' },
  { title: 'Lite pull consumer', types: ['LitePullOptions'], text: 'Options of `client.litePull(options)`.' },
  {
    title: 'Typed topic',
    types: ['Codec'],
    text: 'The codec of `topic(name, codec)`. Default: `json()`, which takes a schema as an option.',
  },
  { title: 'New topic', types: ['NewTopic'], text: 'Options of `client.admin.createTopic(options)`.' },
]

/** Returns docs/reference/client-options.md, generated from the types and comments of `ternmq/client`. */
export function clientOptionsDoc(): string {
  const shown = new Set(sections.flatMap(({ types }) => types))
  const file = join(root, 'dist/client/index.d.ts')
  const tables = readModules(root, [file], (checker, [module]) => {
    const symbols = new Map(module && checker.getExportsOfModule(module).map((each) => [each.name, each]))
    return sections.map(({ title, types, text }) => {
      const options = types.flatMap((name) => optionsOf(checker, declared(checker, symbols.get(name)), shown))
      return [
        ...['', `## ${title}`, '', text, ''],
        ...['| option | type | default | meaning |', '|---|---|---|---|'],
        ...options.map((option) => rowOf(checker, option)),
      ]
    })
  })
  return [
    '# Client options',
    '',
    'All options of `ternmq/client`. [The client](../clients/client.md) shows how to use them. Generated from `src/client` by `npm run docs`.',
    ...tables.flat(),
    '',
  ].join('\n')
}

function declared(checker: Checker, symbol: Named | undefined): Type {
  const target = symbol && checker.getAliasedSymbol(symbol)
  const type = target && checker.getDeclaredTypeOfSymbol(target)
  if (!type) throw new Error(`${symbol?.name} is not a type of ternmq/client`)
  return type
}

/**
 * Returns the properties of a type in the order of the source, without those of a parent that has
 * its own table.
 */
function optionsOf(checker: Checker, type: Type, shown: ReadonlySet<string>): Named[] {
  const parents = type.isClassOrInterface() ? checker.getBaseTypes(type) : []
  const listed = parents
    .filter((parent) => shown.has(parent.getSymbol()?.name ?? ''))
    .flatMap((parent) => checker.getPropertiesOfType(parent).map(({ id }) => id))
  return checker
    .getPropertiesOfType(type)
    .filter(({ id }) => !listed.includes(id))
    .toSorted((one, other) => placeOf(one, type) - placeOf(other, type))
}

/** Returns the position in the source. Options from other files come last. */
function placeOf({ declarations: [option] }: Named, type: Type): number {
  const isElsewhere = option?.path !== type.getSymbol()?.declarations[0]?.path
  return (option?.index ?? 0) + (isElsewhere ? 1e9 : 0)
}

function rowOf(checker: Checker, option: Named): string {
  const comment = option.getDocumentationComment(checker).replace(/\s+/g, ' ')
  const [sentence = '', byDefault] = / ?Defaults?: (.+?)\.(?= |$)/.exec(comment) ?? []
  const meaning = comment
    .replace(sentence, '')
    .replace(/, in milliseconds(?=[.,:])/, '')
    .trim()
  const isOptional = (option.flags & SymbolFlags.Optional) !== 0
  const cells = [
    `\`${option.name}\``,
    `\`${typeOf(checker, option)}\`${unitOf(option.name)}`,
    isOptional ? (byDefault ?? '') : 'required',
    meaning,
  ]
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
}

function typeOf(checker: Checker, option: Named): string {
  const type = checker.getTypeOfSymbol(option)
  const given = type && checker.getNonNullableType(type)
  return given
    ? checker
        .typeToString(given, undefined, FORMAT)
        .replaceAll('readonly ', '')
        .replaceAll('<ArrayBufferLike>', '')
        .replaceAll('{ getTime(): number; }', 'Date')
        .replaceAll('"', "'")
    : ''
}

function unitOf(name: string): string {
  if (/^ms$|Ms$/.test(name)) return ' ms'
  return /bytes/i.test(name) ? ' bytes' : ''
}
