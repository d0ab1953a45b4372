import { MqError } from '../../../../../base/errors.ts'
import { type Change, Family } from './family.ts'
import { DefinitionKind, type LiteParts } from './lite-parts.ts'

/** The id of the family of all LMQs. The others have the id of their parent, which a later topic of its name has not. */
export const LMQ_FAMILY = ''

/** The index may take this part of the budget for objects, and at most so much. */
const MEMORY_PART = 2 / 3
const BYTES_MAX = 1024 ** 3

/** Confirmed messages have a reserve, so that they do not wait in their parent when sends are refused. */
const ROOM = { new: 1, confirmed: 9 / 8 } as const

/** The index of all light queues, which the journal of the queue engine keeps in each role of a broker. */
export class Families {
  readonly #byId = new Map<string, Family>()
  readonly all: ReadonlyMap<string, Family> = this.#byId
  readonly #engine: LiteParts['engine']
  readonly #memory: LiteParts['memory']
  readonly #bytesMax: number
  #bytes = 0

  constructor({ engine, memory }: LiteParts) {
    this.#engine = engine
    this.#memory = memory
    this.#bytesMax = Math.min(memory.limitBytes * MEMORY_PART, BYTES_MAX)
    engine.addDefinitions({
      kind: DefinitionKind.INDEX,
      apply: (text) => {
        const [id, change]: [string, Change?] = JSON.parse(text)
        if (change) this.of(id).apply(change)
        else this.#byId.delete(id)
      },
      clear: () => this.#byId.clear(),
      restate: () => this.#restate(),
    })
  }

  of(id: string): Family {
    let family = this.#byId.get(id)
    if (!family) {
      family = new Family((change) => {
        if (this.#byId.get(id) !== family)
          throw new MqError('busy', 'the lite topics have changed. Try again')
        this.#engine.define(DefinitionKind.INDEX, JSON.stringify([id, change]), false)
      })
      this.#byId.set(id, family)
    }
    return family
  }

  delete(id: string): void {
    const family = this.#byId.get(id)
    if (family && family.marks.size + family.bytes > 0)
      this.#engine.define(DefinitionKind.INDEX, JSON.stringify([id]))
    this.#byId.delete(id)
  }

  sum(of: (family: Family) => number): number {
    let sum = 0
    for (const family of this.#byId.values()) sum += of(family)
    return sum
  }

  /** As of the last `measure`. */
  get bytes(): number {
    return this.#bytes
  }

  /** Renews the size that `checkRoom` sees. */
  measure(): void {
    this.#bytes = this.sum(({ bytes }) => bytes)
  }

  /** @throws MqError notWritable */
  checkRoom(messages: keyof typeof ROOM = 'new'): void {
    if (this.#isFull(messages)) this.measure()
    if (this.#isFull(messages))
      throw new MqError(
        'notWritable',
        `lite topics and LMQs have used their ${Math.ceil(this.#bytes / 1024 ** 2)} MiB of memory. Raise memoryBytesMax, set lite.topic.expiration, or shorten the retention of their parents`,
      )
  }

  #isFull(messages: keyof typeof ROOM): boolean {
    if (this.#bytes > this.#bytesMax * ROOM[messages]) return true
    return messages === 'new' && this.#bytes > this.#memory.cacheBytesMax && this.#memory.isScarce
  }

  *#restate(): Generator<string> {
    for (const [id, family] of this.#byId)
      for (const change of family.restate()) {
        if (this.#byId.get(id) !== family) break
        yield JSON.stringify([id, change])
      }
  }
}
