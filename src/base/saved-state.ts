import { readNewest, replaceFile, replaceFileSync } from './atomic-file.ts'
import type { Disk } from './host.ts'
import { replaceAloneSync } from './lone-file.ts'

/** The bytes of a small file. */
export interface Codec<Value> {
  encode(value: Value): Buffer
  /** Throws if the content is incomplete. */
  decode(content: Buffer): Value
}

/** Encodes a value as one line of JSON. */
export function jsonLine(value: unknown): Buffer {
  return Buffer.from(`${JSON.stringify(value)}\n`)
}

/** For JSON that operators read, and whose owner checks the content. */
export const INDENTED_JSON: Codec<object> = {
  encode: (value) => Buffer.from(`${JSON.stringify(value, undefined, 2)}\n`),
  decode: (content) => JSON.parse(content.toString()),
}

/** A value in a small file that is replaced atomically. The previous version stays as `.bak`. */
export class SavedState<Value> {
  readonly path: string
  readonly #disk: Disk
  readonly #codec: Codec<Value>

  constructor(disk: Disk, path: string, codec: Codec<Value>) {
    this.path = path
    this.#disk = disk
    this.#codec = codec
  }

  /**
   * Reads the file, or else its `.bak`.
   * @returns undefined if neither exists
   * @throws MqError storeUnreadable if neither can be decoded
   */
  read(): Value | undefined {
    return this.newest()?.value
  }

  /** Like `read`, and tells which of the two files has the value. */
  newest(): { value: Value; isBackup: boolean } | undefined {
    return readNewest(this.#disk, this.path, this.#codec.decode)
  }

  /** Like `read`, but a version also counts as unreadable if `take` throws. */
  readInto(take: (value: Value) => void): void {
    readNewest(this.#disk, this.path, (content) => take(this.#codec.decode(content)))
  }

  replace(value: Value): Promise<void> {
    return replaceFile(this.#disk, this.path, this.#codec.encode(value))
  }

  replaceSync(value: Value): void {
    replaceFileSync(this.#disk, this.path, this.#codec.encode(value))
  }

  /** Leaves no `.bak`: for a file that an operator may delete. */
  writeAloneSync(value: Value): void {
    replaceAloneSync(this.#disk, this.path, this.#codec.encode(value))
  }
}
