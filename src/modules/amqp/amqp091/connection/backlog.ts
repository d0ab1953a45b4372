import { BUFFERED_ITEM_BYTES, memoryBytesOf, type Publication } from '../channel/transaction.ts'
import { WireReader } from '../codec/wire-reader.ts'

/** A complete published message, or the encoded payload of any other method. */
export type Command = Publication | WireReader

interface Entry {
  readonly id: number
  readonly command: Command
  readonly bytes: number
  next: Entry | undefined
}

/** Copies of a channel's waiting commands. Methods stay encoded, because a decoded table can be much larger. */
export class CommandBacklog {
  bytes = 0
  #first: Entry | undefined
  #last: Entry | undefined

  /** The oldest command. The backlog must not be empty. */
  get first(): Entry {
    return this.#first as Entry
  }

  /** Appends a copy of a command. @returns the bytes of memory that the copy takes */
  add(id: number, given: Command): number {
    const isMethod = given instanceof WireReader
    const command = isMethod
      ? new WireReader(Buffer.from(given.buffer.subarray(given.at, given.end)))
      : { message: given.message.copy(), isMandatory: given.isMandatory }
    const bytes = isMethod ? BUFFERED_ITEM_BYTES + given.end - given.at : memoryBytesOf(given.message)
    const entry = { id, command, bytes, next: undefined }
    if (this.#last) this.#last.next = entry
    this.#first ??= entry
    this.#last = entry
    this.bytes += bytes
    return bytes
  }

  /** Removes the oldest command. @returns the bytes of memory that were freed */
  shift(): number {
    const { bytes, next } = this.first
    this.#first = next
    this.bytes -= bytes
    return bytes
  }
}
