import { createHash } from 'node:crypto'
import type { Host } from '../../../base/host.ts'
import type { Steps } from '../../../base/steps.ts'
import { WorkSlices } from '../../../base/work-slices.ts'

/**
 * The feature level at which all replicas keep topic ids. They need no format feature, because an older release drops
 * them and loses nothing else.
 */
const TOPIC_IDS_LEVEL = 4

interface Identified {
  readonly name: string
  readonly storedId: string | undefined
}

/** Returns 16 bytes in base64url. The text never begins with `-`, which command lines would take for a flag. */
export function idFrom(seed: string | Buffer): string {
  const digest = createHash('sha256').update(seed).digest()
  digest.writeUInt8(digest.readUInt8(0) & 0x7f)
  return digest.toString('base64url', 0, 16)
}

/** Returns a topic's id. Without a stored one, it is derived from the name, so replicas of an older store agree. */
export function idOf({ name, storedId }: Identified): string {
  return storedId ?? idFrom(name)
}

/** Gives out the ids that distinguish a topic from earlier ones of its name, and finds topics by them. */
export class TopicIds<Topic extends Identified> {
  readonly #host: Pick<Host, 'clock' | 'random'>
  readonly #level: () => number
  readonly #all: () => Iterable<Topic>
  /** The topics by id. Undefined until `buildIndex` is called, because most brokers never need it. */
  #byId: Map<string, Topic> | undefined
  #indexing: Steps | undefined

  /** @param all returns all topics. Its iterator must skip topics that are removed meanwhile */
  constructor(
    { clock, random }: Pick<Host, 'clock' | 'random'>,
    level: () => number,
    all: () => Iterable<Topic>,
  ) {
    this.#host = { clock, random: random.fork('topic ids') }
    this.#level = level
    this.#all = all
  }

  /** Whether all replicas keep topic ids, so that clients may see them. */
  get areShared(): boolean {
    return this.#level() >= TOPIC_IDS_LEVEL
  }

  /** Whether the index by topic id is built and has all topics. */
  get isComplete(): boolean {
    return this.#byId !== undefined && this.#indexing === undefined
  }

  /** Returns the id to store with a new topic; undefined if a replica may drop it. */
  generate(name: string): string | undefined {
    const { clock, random } = this.#host
    return this.areShared ? idFrom(`${name} ${clock.nowMs()} ${random.bytes(16).toString('hex')}`) : undefined
  }

  /** Builds the index in slices. Simultaneous callers share the work. */
  async buildIndex(): Promise<void> {
    const slices = new WorkSlices(this.#host.clock)
    while (!this.isComplete) {
      this.#indexing ??= this.#indexAll()
      if (this.#indexing.next().done) this.#indexing = undefined
      else if (slices.isDue()) await slices.pause()
    }
  }

  /** Finds a topic by its id. Requires `isComplete`. */
  find(id: string): Topic | undefined {
    return this.#byId?.get(id)
  }

  added(topic: Topic): void {
    this.#byId?.set(idOf(topic), topic)
  }

  removed(topic: Topic): void {
    this.#byId?.delete(idOf(topic))
  }

  /** Called when the whole table is replaced. */
  reset(): void {
    this.#byId = undefined
    this.#indexing = undefined
  }

  *#indexAll(): Steps {
    this.#byId = new Map()
    for (const topic of this.#all()) {
      this.added(topic)
      yield
    }
  }
}
