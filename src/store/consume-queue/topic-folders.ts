import { createHash } from 'node:crypto'
import type { Disk } from '../../base/host.ts'
import type { Feature } from '../../base/release.ts'

/** Topic names above RocketMQ's limits, and shortened names of folders. */
export const LONG_NAMES: Feature = { name: 'long-names', level: 4 }

/** The limit of common file systems. */
const FOLDER_LENGTH_MAX = 255

/** A name of this length fits with any suffix. */
const FITTING_LENGTH_MAX = 203

const SHORTENED = /~~[0-9a-f]{32}$/

/** Character that topic names cannot contain. */
const MARK = '~'

/** Character that replaces `|` in names of folders on Windows. Topic names cannot contain it. */
const PIPE = '!'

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
  /** Topics whose folder has a suffix. */
  readonly #marked = new Set<string>()
  /** Topics, in lower case, whose folder was created on Windows and has `!` in place of `|`. */
  readonly #withoutPipes = new Set<string>()
  /**
   * On a disk that ignores case: the topic of each folder without a suffix, by its name in lower
   * case.
   */
  readonly #owners = new Map<string, string>()
  /** The topic of each shortened folder. Undefined until `recognize` is called for that topic. */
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
    this.#marked.clear()
    this.#owners.clear()
    this.#shortened.clear()
    this.#withoutPipes.clear()
    const at = this.#dir.lastIndexOf('/') + 1
    const inCapitals = this.#dir.slice(0, at) + this.#dir.slice(at).toUpperCase()
    this.#ignoresCase = this.#disk.statSync(inCapitals) !== undefined
    for (const name of this.#disk.listSync(this.#dir)) {
      if (SHORTENED.test(name)) {
        this.#shortened.set(name, undefined)
        continue
      }
      const topic = unmarked(withPipes(name))
      if (topic !== undefined) this.#marked.add(topic)
      if (name.includes(PIPE)) this.#withoutPipes.add(lowerCase(topic ?? withPipes(name)))
    }
    for (const topic of topics) this.claim(topic)
  }

  /** The shortened folders whose topics are not known. */
  get unrecognized(): string[] {
    return [...this.#shortened].filter(([, topic]) => topic === undefined).map(([folder]) => folder)
  }

  /** Lets `topicOf` find a topic if its folder is shortened. */
  recognize(topic: string): void {
    if (this.isShortened(topic)) this.#shortened.set(shortened(topic), topic)
  }

  isShortened(topic: string): boolean {
    if (topic.length <= FITTING_LENGTH_MAX) return false
    return this.#nameOf(topic).length > FOLDER_LENGTH_MAX || this.#shortened.has(shortened(topic))
  }

  /** Assigns a folder to a topic. No other topic can have it until `release`. */
  claim(topic: string): void {
    this.recognize(topic)
    if (!this.#ignoresCase || this.#marked.has(topic) || this.isShortened(topic)) return
    const name = lowerCase(topic)
    const owner = this.#owners.get(name)
    if (owner === undefined) this.#owners.set(name, topic)
    else if (owner !== topic) this.#marked.add(topic)
  }

  /** Called after the folder of a topic was deleted. */
  release(topic: string): void {
    if (this.isShortened(topic)) this.#shortened.delete(shortened(topic))
    const name = lowerCase(topic)
    if (!this.#marked.delete(topic) && this.#owners.get(name) === topic) this.#owners.delete(name)
  }

  /** Name of a topic's folder, whether it exists or not. */
  folderOf(topic: string): string {
    if (this.isShortened(topic)) return shortened(topic)
    const name = this.#nameOf(topic)
    if (!topic.includes('|')) return name
    const isReplaced = this.#disk.refusesPipes || this.#withoutPipes.has(lowerCase(topic))
    return isReplaced ? name.replaceAll('|', PIPE) : name
  }

  #nameOf(topic: string): string {
    if (this.#marked.has(topic)) return marked(topic)
    if (!this.#ignoresCase) return topic
    return (this.#owners.get(lowerCase(topic)) ?? topic) === topic ? topic : marked(topic)
  }

  /** Topic of the folder with this name. Undefined if the folder is `unrecognized`. */
  topicOf(folder: string): string | undefined {
    if (SHORTENED.test(folder)) return this.#shortened.get(folder)
    const name = withPipes(folder)
    return unmarked(name) ?? (this.#ignoresCase ? this.#owners.get(lowerCase(name)) : undefined) ?? name
  }
}

/** The result is the same on all disks: it has neither capitals nor `|`. */
function shortened(topic: string): string {
  const start = lowerCase(topic.slice(0, 64)).replaceAll('|', PIPE)
  return `${start}${MARK}${MARK}${createHash('sha256').update(topic).digest().toString('hex', 0, 16)}`
}

function withPipes(folder: string): string {
  return folder.replaceAll(PIPE, '|')
}

/** Converts ASCII letters only: topic names have no others. */
function lowerCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

/** `payOut` becomes `payout~8`: bit k of the hexadecimal number is set if letter k is a capital. */
function marked(topic: string): string {
  let capitals = 0n
  for (const [index, letter] of [...topic].entries())
    if (/[A-Z]/.test(letter)) capitals |= 1n << BigInt(index)
  return `${lowerCase(topic)}${MARK}${capitals.toString(16)}`
}

function unmarked(folder: string): string | undefined {
  const [, name, text] = /^(.+)~([0-9a-f]+)$/i.exec(folder) ?? []
  if (name === undefined || text === undefined) return undefined
  const capitals = BigInt(`0x${text}`)
  const letters = [...lowerCase(name)]
  return letters
    .map((letter, index) => ((capitals >> BigInt(index)) & 1n ? letter.toUpperCase() : letter))
    .join('')
}
