import { KEPT_ITEM_BYTES, memoryBytesOf, type Publication } from '../channel/transaction.ts'
import { WireReader } from '../codec/wire-reader.ts'

/** A whole message, or the payload of another method. */
export type Command = Publication | WireReader

interface Entry {
  readonly id: number
  readonly command: Command
  readonly bytes: number
  next: Entry | undefined
}

/** Copies of the commands that wait in a channel. Methods stay encoded, because a decoded table can be much larger. */
export class Backlog {
  bytes = 0
  #first: Entry | undefined
  #last: Entry | undefined

  /** The backlog must not be empty. */
  get first(): Entry {
    return this.#first as Entry
  }

  /** @returns the memory that it takes */
  add(id: number, given: Command): number {
    const isMethod = given instanceof WireReader
    const command = isMethod
      ? new WireReader(Buffer.from(given.buffer.subarray(given.at, given.end)))
      : { message: given.message.copy(), isMandatory: given.isMandatory }
    const bytes = isMethod ? KEPT_ITEM_BYTES + given.end - given.at : memoryBytesOf(given.message)
    const entry = { id, command, bytes, next: undefined }
    if (this.#last) this.#last.next = entry
    this.#first ??= entry
    this.#last = entry
    this.bytes += bytes
    return bytes
  }

  /** @returns the memory that is free now */
  shift(): number {
    const { bytes, next } = this.first
    this.#first = next
    this.bytes -= bytes
    return bytes
  }
}
