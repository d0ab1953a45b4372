import { MqError, messageOf } from '../../../base/errors.ts'
import type { File, Host, Timer } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'

/** Number of files that are kept. The oldest is deleted when another one begins. */
const FILES_MAX = 4

/** Delay until written lines are synced, and until a failed write is retried. */
const SYNC_DELAY_MS = 1000

/** Size of the lines that are kept in memory while the disk fails. Further ones are dropped. */
const WAITING_BYTES_MAX = 1024 * 1024

/** Size of one read. No line is longer. */
const CHUNK_BYTES = 64 * 1024

const NEWLINE = 10

export interface LineFilesParts {
  readonly host: Pick<Host, 'clock' | 'disk' | 'log'>
  readonly turn: Turn
  readonly dir: string
  /** The prefix of the file names. */
  readonly name: string
  /** Size of all files together. */
  readonly bytesMax: number
}

/** The decoded lines of one read, newest first. */
export interface Chunk<Value> {
  readonly values: readonly Value[]
  /** The cursor for reading the preceding lines. Undefined if there are none. */
  readonly cursor: string | undefined
}

/**
 * Rotating files `NAME-000001.ndjson`, ... with one JSON object per line. A line is written before the responses of its
 * turn are sent, so it survives a process crash. `add` does not throw the disk's errors.
 */
export class LineFiles {
  readonly #parts: LineFilesParts
  #waiting: Buffer[] = []
  #waitingBytes = 0
  #droppedCount = 0
  #isFailing = false
  /** Number of the file that is being written. 0 before the first write. */
  #fileNumber = 0
  readonly #unsynced = new Set<number>()
  #syncing = Promise.resolve()
  #timer: Timer | undefined
  #isClosed = false

  constructor(parts: LineFilesParts) {
    this.#parts = parts
  }

  add(value: object): void {
    if (this.#isClosed) return
    if (this.#waitingBytes > WAITING_BYTES_MAX && !this.#isFailing) this.#write()
    if (this.#waitingBytes > WAITING_BYTES_MAX) {
      this.#droppedCount++
      return
    }
    const line = Buffer.from(`${JSON.stringify(value)}\n`)
    this.#waitingBytes += line.length
    if (this.#waiting.push(line) === 1) this.#parts.turn.addWork(() => this.#write())
  }

  /**
   * Reads the lines that end at a cursor. Skips those that are torn.
   * @param cursor default: begins with the last line, including those that wait for the disk
   * @param decode throws MqError if a line is not complete
   * @throws MqError invalidParameter for a wrong cursor; the disk's error
   */
  async readBefore<Value>(
    cursor: string | undefined,
    decode: (fields: JsonFields) => Value,
  ): Promise<Chunk<Value>> {
    const numbers = this.#fileNumbers()
    if (cursor === undefined) {
      const values = valuesOf(Buffer.concat(this.#waiting), decode)
      return { values, cursor: this.#endOf(numbers.at(-1)) }
    }
    const [, numberText, endText] = /^(\d{1,15}):(\d{1,15})$/.exec(cursor) ?? []
    if (endText === undefined) throw new MqError('invalidParameter', 'the cursor is not one of this server')
    const [number, end] = [Number(numberText), Number(endText)]
    // The cursor's file was deleted meanwhile, and so were all older ones.
    if (!numbers.includes(number)) return { values: [], cursor: undefined }
    const from = Math.max(end - CHUNK_BYTES, 0)
    const bytes = await this.#read(number, from, end)
    const firstEnd = from === 0 ? 0 : bytes.indexOf(NEWLINE) + 1
    // A chunk without a whole line is damaged, so skip all of it.
    const at = firstEnd < bytes.length ? firstEnd : 0
    return {
      values: valuesOf(bytes.subarray(at), decode),
      cursor: from > 0 ? `${number}:${from + at}` : this.#endOf(numbers.findLast((each) => each < number)),
    }
  }

  /** Resolves when all lines are durable, unless the disk fails. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#writeAndSync()
    await this.#syncing
  }

  #writeAndSync(): void {
    this.#timer = undefined
    this.#write()
    this.#syncing = this.#syncing.then(() => this.#sync())
  }

  #write(): void {
    if (this.#waiting.length === 0) return
    const { clock, log } = this.#parts.host
    if (!this.#isClosed) this.#timer ??= clock.after(SYNC_DELAY_MS, () => this.#writeAndSync())
    try {
      while (this.#waiting.length > 0) this.#writeSome()
    } catch (error) {
      if (!this.#isFailing) this.#warn(error, 'cannot write the audit log: its entries wait in memory')
      this.#isFailing = true
      return
    }
    if (this.#isFailing)
      log.warn({ dir: this.#parts.dir, lost: this.#droppedCount }, 'the audit log can be written again')
    this.#isFailing = false
    this.#droppedCount = 0
  }

  /** Writes the lines that fit into the present file, or begins the next file. */
  #writeSome(): void {
    const { bytesMax, dir, host } = this.#parts
    if (this.#fileNumber === 0 || this.#isFailing) {
      host.disk.mkdirSync(dir)
      this.#fileNumber = this.#fileNumbers().at(-1) ?? 1
    }
    for (;;) {
      const file = host.disk.openSync(this.#pathOf(this.#fileNumber), 'create')
      try {
        if (this.#append(file, bytesMax / FILES_MAX)) return
      } finally {
        file.closeSync()
      }
      this.#fileNumber++
      for (const old of this.#fileNumbers())
        if (old <= this.#fileNumber - FILES_MAX) host.disk.unlinkSync(this.#pathOf(old))
    }
  }

  /** @returns false if the file is full */
  #append(file: File, fileBytesMax: number): boolean {
    const size = file.sizeSync()
    let end = size
    const fitting = this.#waiting.findIndex(({ length }, index) => {
      end += length
      return end > fileBytesMax && size + index > 0
    })
    if (fitting === 0) return false
    const lines = fitting < 0 ? this.#waiting : this.#waiting.slice(0, fitting)
    const bytes = Buffer.concat(lines)
    const at = endsLine(file, size) ? size : size + file.writeSync([Buffer.of(NEWLINE)], size)
    this.#unsynced.add(this.#fileNumber)
    try {
      for (let done = 0; done < bytes.length; ) done += file.writeSync([bytes.subarray(done)], at + done)
    } catch (error) {
      // Remove the partial write, or each retry would add the same lines again.
      file.truncateSync(at)
      throw error
    }
    this.#waiting = this.#waiting.slice(lines.length)
    this.#waitingBytes -= bytes.length
    return true
  }

  async #sync(): Promise<void> {
    const { dir, host } = this.#parts
    const numbers = [...this.#unsynced]
    this.#unsynced.clear()
    try {
      for (const number of numbers) {
        if (number <= this.#fileNumber - FILES_MAX) continue
        const file = host.disk.openSync(this.#pathOf(number), 'write')
        await file.datasync().finally(() => file.closeSync())
      }
      if (numbers.length > 0) await host.disk.syncDir(dir)
    } catch (error) {
      if (!this.#isFailing)
        this.#warn(error, 'cannot sync the audit log: its last entries may be lost in a power failure')
    }
  }

  async #read(number: number, from: number, end: number): Promise<Buffer> {
    const file = this.#parts.host.disk.openSync(this.#pathOf(number), 'read')
    try {
      const bytes = Buffer.alloc(end - from)
      return bytes.subarray(0, await file.read(bytes, from))
    } finally {
      file.closeSync()
    }
  }

  #warn(error: unknown, text: string): void {
    this.#parts.host.log.warn({ dir: this.#parts.dir, error: messageOf(error) }, text)
  }

  #endOf(number: number | undefined): string | undefined {
    if (number === undefined) return undefined
    return `${number}:${this.#parts.host.disk.statSync(this.#pathOf(number))?.sizeBytes ?? 0}`
  }

  /** Returns the numbers of the existing files, the oldest first. */
  #fileNumbers(): number[] {
    const { dir, host, name } = this.#parts
    const pattern = new RegExp(`^${name}-(\\d{6,15})\\.ndjson$`)
    const numbers = host.disk.listSync(dir).flatMap((each) => pattern.exec(each)?.[1] ?? [])
    return numbers.map(Number).sort((one, other) => one - other)
  }

  #pathOf(number: number): string {
    return `${this.#parts.dir}/${this.#parts.name}-${String(number).padStart(6, '0')}.ndjson`
  }
}

/** Whether a file is empty or its last line is complete. */
function endsLine(file: File, size: number): boolean {
  const last = Buffer.of(NEWLINE)
  if (size > 0) file.readSync(last, size - 1)
  return last[0] === NEWLINE
}

function valuesOf<Value>(bytes: Buffer, decode: (fields: JsonFields) => Value): Value[] {
  const values: Value[] = []
  for (let at = 0, end = 0; at < bytes.length; at = end + 1) {
    end = bytes.indexOf(NEWLINE, at)
    if (end < 0) end = bytes.length
    try {
      values.push(decode(JsonFields.ofBody(bytes.subarray(at, end), 'line')))
    } catch (error) {
      // Skip a line that a crash or a full disk has left incomplete.
      if (!(error instanceof MqError)) throw error
    }
  }
  return values.reverse()
}
