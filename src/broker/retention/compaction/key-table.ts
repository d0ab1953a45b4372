import { createHash } from 'node:crypto'

/** A longer key is replaced by its SHA-256. */
const KEY_BYTES_MAX = 64
const HASHED_KEY_LENGTH = 255

/** An entry is `index:u32 bytes:u32 length:u8 key`. */
const ENTRY_HEAD_BYTES = 9

/** Entry memory to reserve per hash slot. A slot itself has four bytes, and at most half the slots are used. */
const ENTRY_BYTES_PER_SLOT = 12

/** A table has room for at least one key per this many bytes of its memory. */
export const MEMORY_BYTES_PER_KEY = 100

/** Returns a hash of 32 bits (FNV-1a, and the last step of MurmurHash3). */
export function hashOf(key: Buffer, seed: number): number {
  let hash = seed | 0
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ (key[at] as number), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

/**
 * A hash table from each key to its last record, in fixed-size buffers that the garbage collector need not scan. It
 * compares whole keys, so hash collisions lose nothing.
 */
export class KeyTable {
  /** The number and size of the record that the last `setLatest` has replaced. */
  replacedIndex = 0
  replacedBytes = 0
  /** The hash slots. Each has the position of its entry plus one, or 0 if it is empty. */
  readonly #slots: Uint32Array
  readonly #entries: Buffer
  #end = 0
  #count = 0

  /** @param countMax the highest number of records that will be added */
  constructor(countMax: number, memoryBytes: number) {
    const slotCount = Math.min(2 * countMax + 2, Math.floor(memoryBytes / (4 + ENTRY_BYTES_PER_SLOT)))
    const neededBytes = countMax * (ENTRY_HEAD_BYTES + KEY_BYTES_MAX)
    this.#slots = new Uint32Array(slotCount)
    this.#entries = Buffer.allocUnsafeSlow(Math.min(neededBytes, memoryBytes - 4 * slotCount))
  }

  clear(): void {
    if (this.#count > 0) this.#slots.fill(0)
    this.#end = 0
    this.#count = 0
  }

  /** Stores a record's number and size as the latest for its key. */
  setLatest(key: Buffer, hash: number, index: number, bytes: number): 'new' | 'replaced' | 'full' {
    const [entries, slots] = [this.#entries, this.#slots]
    const length = lengthOf(key)
    const stored = storedFormOf(key)
    const slot = this.#slotOf(length, stored, hash)
    let at = (slots[slot] as number) - 1
    const isNew = at < 0
    if (isNew) {
      at = this.#end
      if (2 * this.#count + 2 > slots.length || at + ENTRY_HEAD_BYTES + stored.length > entries.length)
        return 'full'
      slots[slot] = at + 1
      entries[at + 8] = length
      entries.set(stored, at + ENTRY_HEAD_BYTES)
      this.#end += ENTRY_HEAD_BYTES + stored.length
      this.#count++
    } else {
      this.replacedIndex = entries.readUInt32LE(at)
      this.replacedBytes = entries.readUInt32LE(at + 4)
    }
    entries.writeUInt32LE(index, at)
    entries.writeUInt32LE(bytes, at + 4)
    return isNew ? 'new' : 'replaced'
  }

  /** The number of the last record of a key; -1 if there is none. */
  indexOf(key: Buffer, hash: number): number {
    const at = (this.#slots[this.#slotOf(lengthOf(key), storedFormOf(key), hash)] as number) - 1
    return at < 0 ? -1 : this.#entries.readUInt32LE(at)
  }

  #slotOf(length: number, stored: Buffer, hash: number): number {
    const slots = this.#slots
    let slot = hash % slots.length
    while (slots[slot] !== 0 && !this.#has((slots[slot] as number) - 1, length, stored))
      slot = (slot + 1) % slots.length
    return slot
  }

  #has(at: number, length: number, stored: Buffer): boolean {
    const entries = this.#entries
    if (entries[at + 8] !== length) return false
    for (let i = stored.length - 1; i >= 0; i--)
      if (entries[at + ENTRY_HEAD_BYTES + i] !== stored[i]) return false
    return true
  }
}

function lengthOf(key: Buffer): number {
  return key.length > KEY_BYTES_MAX ? HASHED_KEY_LENGTH : key.length
}

function storedFormOf(key: Buffer): Buffer {
  return key.length > KEY_BYTES_MAX ? createHash('sha256').update(key).digest() : key
}
