import { MqError } from '../../../../../base/errors.ts'
import { type IndexChange, LightQueueFamily } from './family.ts'
import { DefinitionKind, type LiteParts } from './lite-parts.ts'

/** Id of the family of all LMQs. Other families use their parent topic's id, which a recreated topic does not share. */
export const LMQ_FAMILY = ''

/** The index may use this fraction of the heap budget, and at most `BYTES_MAX`. */
const MEMORY_FRACTION = 2 / 3
const BYTES_MAX = 1024 ** 3

/** Factors on the index's memory limit. Already confirmed messages may exceed it, so that they are still indexed. */
const LIMIT_FACTORS = { new: 1, confirmed: 9 / 8 } as const

/** The index of all light queues, by family. The queue engine's journal stores it in every broker role. */
export class LightQueueFamilies {
  readonly #byId = new Map<string, LightQueueFamily>()
  readonly all: ReadonlyMap<string, LightQueueFamily> = this.#byId
  readonly #engine: LiteParts['engine']
  readonly #memory: LiteParts['memory']
  readonly #bytesMax: number
  #bytes = 0

  constructor({ engine, memory }: LiteParts) {
    this.#engine = engine
    this.#memory = memory
    this.#bytesMax = Math.min(memory.limitBytes * MEMORY_FRACTION, BYTES_MAX)
    engine.addDefinitions({
      kind: DefinitionKind.INDEX,
      apply: (text) => {
        const [id, change]: [string, IndexChange?] = JSON.parse(text)
        if (change) this.of(id).apply(change)
        else this.#byId.delete(id)
      },
      clear: () => this.#byId.clear(),
      checkpointItems: () => this.#checkpointEntries(),
    })
  }

  of(id: string): LightQueueFamily {
    let family = this.#byId.get(id)
    if (!family) {
      family = new LightQueueFamily((change) => {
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

  sum(of: (family: LightQueueFamily) => number): number {
    let sum = 0
    for (const family of this.#byId.values()) sum += of(family)
    return sum
  }

  /** The index's memory at the last `measure`. */
  get bytes(): number {
    return this.#bytes
  }

  /** Recomputes the memory size that `checkRoom` uses. */
  measure(): void {
    this.#bytes = this.sum(({ bytes }) => bytes)
  }

  /** @throws MqError notWritable */
  checkRoom(messages: keyof typeof LIMIT_FACTORS = 'new'): void {
    if (this.#isFull(messages)) this.measure()
    if (this.#isFull(messages))
      throw new MqError(
        'notWritable',
        `lite topics and LMQs have used their ${Math.ceil(this.#bytes / 1024 ** 2)} MiB of memory. Raise memoryBytesMax, set lite.topic.expiration, or shorten the retention of their parents`,
      )
  }

  #isFull(messages: keyof typeof LIMIT_FACTORS): boolean {
    if (this.#bytes > this.#bytesMax * LIMIT_FACTORS[messages]) return true
    return messages === 'new' && this.#bytes > this.#memory.cacheBytesMax && this.#memory.isScarce
  }

  *#checkpointEntries(): Generator<string> {
    for (const [id, family] of this.#byId)
      for (const change of family.checkpointChanges()) {
        if (this.#byId.get(id) !== family) break
        yield JSON.stringify([id, change])
      }
  }
}
