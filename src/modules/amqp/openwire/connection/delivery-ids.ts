import type { Random } from '../../../../base/host.ts'
import { PRODUCER_ID } from '../codec/commands.ts'
import type { Reader } from '../codec/reader.ts'
import type { ValueOf } from '../codec/shape.ts'
import { ID_TYPES, TEXT_VIEW_VERSION } from '../codec/type-codes.ts'
import { Writer } from '../codec/writer.ts'
import { skipProducerId } from '../format/stored-head.ts'

const TWO_POW_32 = 2 ** 32

/**
 * Encodes delivery tags in a message id's broker sequence, which clients echo in acks, even after a failover. Each
 * connection adds a random 62-bit base, so an id from an earlier connection decodes to an invalid tag.
 */
export class DeliveryIds {
  /** The producer id in message ids that the broker generates. */
  readonly producerId: ValueOf<typeof PRODUCER_ID>
  readonly encodedProducerId: Buffer
  readonly #baseHighBits: number
  readonly #baseLowBits: number

  constructor(random: Random) {
    this.#baseHighBits = 1 + (random.u32() >>> 2)
    this.#baseLowBits = random.u32()
    this.producerId = {
      connection: `ID:${this.#baseHighBits.toString(36)}-${this.#baseLowBits.toString(36)}`,
      session: 1,
      value: 1,
    }
    const writer = new Writer().type(PRODUCER_ID.type)
    PRODUCER_ID.write(writer, this.producerId)
    this.encodedProducerId = writer.written
  }

  write(writer: Writer, tag: number): void {
    const low = this.#baseLowBits + tag
    writer.int(this.#baseHighBits + Math.floor(low / TWO_POW_32)).int(low >>> 0)
  }

  /** Reads a message id and returns its delivery tag, or undefined for null. */
  readTag(reader: Reader): number | undefined {
    if (!reader.has(ID_TYPES.message)) return undefined
    if (reader.version >= TEXT_VIEW_VERSION) reader.skipString()
    skipProducerId(reader)
    reader.skip(8)
    return (reader.int() - this.#baseHighBits) * TWO_POW_32 + ((reader.int() >>> 0) - this.#baseLowBits)
  }

  /** Returns the last tag that the application saw, if known. @param sequence -1 (or 0 in older clients) means none */
  lastSeen(sequence: bigint | undefined): number | undefined {
    if (sequence === -1n || sequence === 0n) return 0
    if (sequence === undefined || sequence < 0n) return undefined
    return Number(sequence - (BigInt(this.#baseHighBits) << 32n)) - this.#baseLowBits
  }
}
