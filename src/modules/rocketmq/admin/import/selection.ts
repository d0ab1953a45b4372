import { splitCommaList } from '../../../../admin/option.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { groupOfTopic, isRetryTopic, isSystemGroup } from '../../../../protocol/model/names.ts'
import type { ImportOptions } from './import-job.ts'
import type { SourceBroker } from './source-broker.ts'

/** The topics and groups chosen for an import. Retry and dead-letter topics go with their group. */
export class ImportSelection {
  readonly groups: ReadonlySet<string>
  readonly #options: Pick<ImportOptions, 'topics' | 'groups'>
  readonly #isNamedTopic: (name: string) => boolean
  readonly #sources: readonly SourceBroker[]

  constructor(options: Pick<ImportOptions, 'topics' | 'groups'>, sources: readonly SourceBroker[]) {
    this.#options = options
    this.#sources = sources
    this.#isNamedTopic = matcherOf(options.topics)
    const offsets = sources.flatMap((source) => source.offsets)
    // Without --groups, --topics also selects the groups that consume those topics.
    const readers = offsets.filter(({ topic }) => this.#isNamedTopic(topic)).map(({ group }) => group)
    const known = sources.flatMap(({ held }) => Object.keys(held.created.groups))
    const all = options.topics !== undefined && options.groups === undefined ? new Set(readers) : undefined
    const isNamed = matcherOf(options.groups)
    this.groups = new Set(
      known.filter((name) => !isSystemGroup(name) && isNamed(name) && (all?.has(name) ?? true)),
    )
  }

  hasTopic(topic: string): boolean {
    const owner = groupOfTopic(topic)
    if (owner === undefined) return this.#isNamedTopic(topic)
    if (this.#options.topics === undefined && this.#options.groups === undefined) return true
    if (this.groups.has(owner)) return true
    // A pop retry topic is named GROUP_TOPIC or GROUP+TOPIC, so try each separator as the split point.
    const borders = isRetryTopic(topic) ? [...owner.matchAll(/[_+]/g)] : []
    return borders.some(({ index }) => {
      const popped = owner.slice(index + 1)
      const exists = this.#sources.some(({ held }) => held.configs.has(popped))
      return exists && this.groups.has(owner.slice(0, index)) && this.#isNamedTopic(popped)
    })
  }

  /** Checks that each `--topics` and `--groups` name matches something. @throws ClientError notFound */
  check(): void {
    const names = {
      topics: this.#sources.flatMap(({ held }) => [...held.configs.keys()]),
      groups: this.#sources.flatMap(({ held }) => Object.keys(held.groups)),
    }
    for (const kind of ['topics', 'groups'] as const)
      for (const pattern of splitCommaList(this.#options[kind] ?? '')) {
        if (kind === 'topics' && groupOfTopic(pattern) !== undefined)
          throw new ClientError(
            'invalidParameter',
            `${pattern} goes with its group. Name that with --groups.`,
          )
        if (names[kind].some(matcherOf(pattern))) continue
        throw new ClientError('notFound', `--${kind}: the source has nothing that matches ${pattern}`)
      }
  }
}

/** @param list names joined by commas, with `*` for any text. Undefined: all */
function matcherOf(list: string | undefined): (name: string) => boolean {
  if (list === undefined) return () => true
  const patterns = splitCommaList(list).map((pattern) => pattern.split('*'))
  return (name) => patterns.some((parts) => matches(name, parts))
}

/** Whether a name matches a wildcard pattern. @param parts the pattern, split at each `*` */
function matches(name: string, [first = '', ...parts]: readonly string[]): boolean {
  const last = parts.pop()
  if (last === undefined) return name === first
  let at = first.length
  for (const part of parts) {
    const found = name.indexOf(part, at)
    if (found < 0) return false
    at = found + part.length
  }
  return name.startsWith(first) && name.endsWith(last) && at <= name.length - last.length
}
