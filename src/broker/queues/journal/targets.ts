// The queues of a message, in the values of `Packer`. A reader skips both lists, so a fan-out costs it nothing.
//
//     length, (queue id, level)*                        only for `salvage`
//     note, length, (queue id:uint48, note:uint32)*     the usual note, and the others by ascending id
import { empty } from '../../../base/empty.ts'
import { firstIndex } from '../../../base/first-index.ts'
import { malformed, numberBytes, type Packer, Unpacker } from '../model/packing.ts'

/** The first list names at most so many queues. */
const NAMED_MAX = 4096

const [ID_BYTES, ROW_BYTES] = [6, 10]

/** Collects the queues of one message. */
export class Targets {
  /** Queue ids and levels, alternating. */
  readonly #places: number[] = []
  readonly #notes: number[] = []
  #namedBytes = 0
  /** The note of the majority, if there is one, and its lead in the vote of Boyer and Moore. */
  #usual = 0
  #lead = 0

  get count(): number {
    return this.#notes.length
  }

  clear(): void {
    empty(this.#places)
    empty(this.#notes)
    this.#namedBytes = 0
    this.#lead = 0
  }

  add(queueId: number, level: number, note: number): void {
    this.#places.push(queueId, level)
    if (this.#notes.push(note) <= NAMED_MAX) this.#namedBytes += numberBytes(queueId) + numberBytes(level)
    if (this.#lead === 0) this.#usual = note
    this.#lead += note === this.#usual ? 1 : -1
  }

  pack(out: Packer): void {
    out.number(this.#namedBytes)
    for (let at = 0; at < 2 * Math.min(this.count, NAMED_MAX); at++) out.number(this.#places[at] as number)
    out.number(this.#usual)
    if (this.#lead === this.count) out.number(0)
    else this.#packOthers(out)
  }

  #packOthers(out: Packer): void {
    const idOf = (index: number): number => this.#places[2 * index] as number
    const others = [...this.#notes.keys()].filter((index) => this.#notes[index] !== this.#usual)
    const rows = Buffer.allocUnsafe(others.length * ROW_BYTES)
    let at = 0
    for (const index of others.sort((one, other) => idOf(one) - idOf(other)))
      at = rows.writeUInt32BE(this.#notes[index] as number, rows.writeUIntBE(idOf(index), at, ID_BYTES))
    out.number(at).bytes(rows, 0, at)
  }
}

export function* namedTargets(input: Unpacker): Generator<{ queueId: number; level: number }> {
  const list = new Unpacker(input.bytes, input.field(), input.at)
  while (!list.isAtEnd) yield { queueId: list.number(), level: list.number() }
}

/** Passes the targets. */
export function readNote(input: Unpacker, queueId: number): number {
  input.field()
  const usual = input.number()
  const from = input.field()
  return from === input.at ? usual : (noteIn(input.bytes.subarray(from, input.at), queueId) ?? usual)
}

function noteIn(rows: Buffer, queueId: number): number | undefined {
  const count = rows.length / ROW_BYTES
  if (!Number.isInteger(count)) throw malformed()
  const idOf = (row: number): number => rows.readUIntBE(row * ROW_BYTES, ID_BYTES)
  const row = firstIndex(0, count, (each) => idOf(each) >= queueId)
  return row < count && idOf(row) === queueId ? rows.readUInt32BE(row * ROW_BYTES + ID_BYTES) : undefined
}
