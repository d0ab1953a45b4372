import { createHash } from 'node:crypto'
import type { Disk } from '../../base/host.ts'
import type { FormatFeature } from '../../base/release.ts'

/** Format feature for topic names above RocketMQ's length limits, and for shortened folder names. */
export const LONG_NAMES: FormatFeature = { name: 'long-names', level: 4 }

/** Maximum length of a folder name on common file systems. */
const FOLDER_LENGTH_MAX = 255

/** A topic name up to this length fits in a folder name together with any suffix for letter case. */
const FITTING_LENGTH_MAX = 203

const SHORTENED_NAME_PATTERN = /~~[0-9a-f]{32}$/

/** Separates a topic name from the suffix of its folder name. Topic names cannot contain this character. */
const SUFFIX_SEPARATOR = '~'

/** Character that replaces `|` in names of folders on Windows. Topic names cannot contain it. */
const PIPE_REPLACEMENT = '!'

/**
 * Finds the folder for the queues of a topic. It has the name of the topic, as in RocketMQ. But
 * macOS and Windows treat `Pay` and `pay` as the same name, also in containers that mount one of
 * their folders. There, the second of such topics gets a folder such as `pay~0`, whose suffix
 * encodes which letters are capitals. Windows refuses `|` in names, so the topic `a|b` has the
 * folder `a!b` there. A name that is too long for a folder is shortened to its start, `~~` and a hash.
 */
export class TopicFolders {
  readonly #disk: Disk
  readonly #dir: string
  /** Topics whose folder name has a suffix that encodes letter case, such as `pay~0`. */
  readonly #topicsWithCaseSuffix = new Set<string>()
  /** Topics, in lower case, whose folder was created on Windows and has `!` in place of `|`. */
  readonly #withoutPipes = new Set<string>()
  /** On a disk that ignores case: the topic of each folder without a suffix, by its name in lower case. */
  readonly #topicsByFolder = new Map<string, string>()
  /** The topic of each folder with a shortened name. Undefined while that topic is not known yet. */
  readonly #shortened = new Map<string, string | undefined>()
  #ignoresCase = false

  /** @param dir parent folder of all topics' folders */
  constructor(disk: Disk, dir: string) {
    this.#disk = disk
    this.#dir = dir
  }

  /**
   * Reads the folders from the disk.
   * @param topics topics known to have folders, oldest first: a disk may return their names in
   *   different case
   */
  load(topics: Iterable<string> = []): void {
    this.#topicsWithCaseSuffix.clear()
    this.#topicsByFolder.clear()
    this.#shortened.clear()
    this.#withoutPipes.clear()
    const at = this.#dir.lastIndexOf('/') + 1
    const inCapitals = this.#dir.slice(0, at) + this.#dir.slice(at).toUpperCase()
    this.#ignoresCase = this.#disk.statSync(inCapitals) !== undefined
    for (const name of this.#disk.listSync(this.#dir)) {
      if (SHORTENED_NAME_PATTERN.test(name)) {
        this.#shortened.set(name, undefined)
        continue
      }
      const topic = decodeCaseSuffix(withPipes(name))
      if (topic !== undefined) this.#topicsWithCaseSuffix.add(topic)
      if (name.includes(PIPE_REPLACEMENT)) this.#withoutPipes.add(lowerCase(topic ?? withPipes(name)))
    }
    for (const topic of topics) this.claim(topic)
  }

  /** The shortened folders whose topics are not known. */
  get unrecognized(): string[] {
    return [...this.#shortened].filter(([, topic]) => topic === undefined).map(([folder]) => folder)
  }

  /** Registers a topic with a shortened folder name, so that `topicOf` can map the folder back to it. */
  recognize(topic: string): void {
    if (this.isShortened(topic)) this.#shortened.set(shortenedFolderName(topic), topic)
  }

  isShortened(topic: string): boolean {
    if (topic.length <= FITTING_LENGTH_MAX) return false
    return this.#nameOf(topic).length > FOLDER_LENGTH_MAX || this.#shortened.has(shortenedFolderName(topic))
  }

  /** Assigns a folder to a topic. No other topic can have it until `release`. */
  claim(topic: string): void {
    this.recognize(topic)
    if (!this.#ignoresCase || this.#topicsWithCaseSuffix.has(topic) || this.isShortened(topic)) return
    const name = lowerCase(topic)
    const owner = this.#topicsByFolder.get(name)
    if (owner === undefined) this.#topicsByFolder.set(name, topic)
    else if (owner !== topic) this.#topicsWithCaseSuffix.add(topic)
  }

  /** Called after the folder of a topic was deleted. */
  release(topic: string): void {
    if (this.isShortened(topic)) this.#shortened.delete(shortenedFolderName(topic))
    const name = lowerCase(topic)
    if (!this.#topicsWithCaseSuffix.delete(topic) && this.#topicsByFolder.get(name) === topic)
      this.#topicsByFolder.delete(name)
  }

  /** Name of a topic's folder, whether it exists or not. */
  folderOf(topic: string): string {
    if (this.isShortened(topic)) return shortenedFolderName(topic)
    const name = this.#nameOf(topic)
    if (!topic.includes('|')) return name
    const isReplaced = this.#disk.refusesPipes || this.#withoutPipes.has(lowerCase(topic))
    return isReplaced ? name.replaceAll('|', PIPE_REPLACEMENT) : name
  }

  #nameOf(topic: string): string {
    if (this.#topicsWithCaseSuffix.has(topic)) return withCaseSuffix(topic)
    if (!this.#ignoresCase) return topic
    return (this.#topicsByFolder.get(lowerCase(topic)) ?? topic) === topic ? topic : withCaseSuffix(topic)
  }

  /** Topic of the folder with this name. Undefined for a shortened name whose topic is not known yet. */
  topicOf(folder: string): string | undefined {
    if (SHORTENED_NAME_PATTERN.test(folder)) return this.#shortened.get(folder)
    const name = withPipes(folder)
    return (
      decodeCaseSuffix(name) ??
      (this.#ignoresCase ? this.#topicsByFolder.get(lowerCase(name)) : undefined) ??
      name
    )
  }
}

/** Folder name for a topic name that is too long: its start plus a hash. Portable: no capitals and no `|`. */
function shortenedFolderName(topic: string): string {
  const start = lowerCase(topic.slice(0, 64)).replaceAll('|', PIPE_REPLACEMENT)
  return `${start}${SUFFIX_SEPARATOR}${SUFFIX_SEPARATOR}${createHash('sha256').update(topic).digest().toString('hex', 0, 16)}`
}

function withPipes(folder: string): string {
  return folder.replaceAll(PIPE_REPLACEMENT, '|')
}

/** Converts ASCII letters only: topic names have no others. */
function lowerCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

/** `payOut` becomes `payout~8`: bit k of the hexadecimal number is set if letter k is a capital. */
function withCaseSuffix(topic: string): string {
  let capitals = 0n
  for (const [index, letter] of [...topic].entries())
    if (/[A-Z]/.test(letter)) capitals |= 1n << BigInt(index)
  return `${lowerCase(topic)}${SUFFIX_SEPARATOR}${capitals.toString(16)}`
}

function decodeCaseSuffix(folder: string): string | undefined {
  const [, name, text] = /^(.+)~([0-9a-f]+)$/i.exec(folder) ?? []
  if (name === undefined || text === undefined) return undefined
  const capitals = BigInt(`0x${text}`)
  const letters = [...lowerCase(name)]
  return letters
    .map((letter, index) => ((capitals >> BigInt(index)) & 1n ? letter.toUpperCase() : letter))
    .join('')
}
