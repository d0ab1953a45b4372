import { crc32 } from 'node:zlib'
import {
  type Bucket,
  BucketError,
  type ByteRange,
  type ListedObject,
  type ObjectBody,
  type RequestKind,
  zeroRequestCounts,
} from '../../bucket.ts'
import type { Clock } from '../../host.ts'

/** The fault and delay that a test injects into one bucket request. */
export interface InjectedFault {
  readonly delayMs?: number
  /**
   * - `failed`: it has no effect.
   * - `lost`: it has its effect, but no response.
   * - `late`: it fails at once, and has its effect after the delay.
   * - `repeated`: the caller gets the response to a second attempt.
   */
  readonly fault?: 'failed' | 'lost' | 'late' | 'repeated'
}

/** An object store in memory, which outlives its clients. Tests damage it by changing `objects`. */
export class MemoryObjects {
  readonly objects = new Map<string, Buffer>()
  readonly clock: Pick<Clock, 'after'>
  fateOf: (kind: RequestKind, key: string, client: Bucket) => InjectedFault | undefined = () => undefined
  ignoresConditions = false

  constructor(clock: Pick<Clock, 'after'>) {
    this.clock = clock
  }

  open(folder = ''): Bucket {
    return new MemoryBucket(this, folder && `${folder}/`)
  }
}

class MemoryBucket implements Bucket {
  readonly url: string
  readonly requests = zeroRequestCounts()
  readonly #server: MemoryObjects
  readonly #prefix: string
  readonly #aborts = new Set<() => void>()
  #isClosed = false

  constructor(server: MemoryObjects, prefix: string) {
    this.url = `s3://memory/${prefix}`.slice(0, -1)
    this.#server = server
    this.#prefix = prefix
  }

  async put(key: string, body: ObjectBody): Promise<void> {
    await this.#write(key, body, true)
  }

  create(key: string, body: ObjectBody): Promise<boolean> {
    return this.#write(key, body, this.#server.ignoresConditions)
  }

  get(key: string, range?: ByteRange): Promise<Buffer | undefined> {
    return this.#request('get', key, (path) => {
      const part = this.#server.objects.get(path)?.subarray(range?.at, range && range.at + range.bytes)
      this.requests.get.bytes += part?.length ?? 0
      // Copy into unpooled memory, because caches count the whole allocation behind a buffer.
      return part && Buffer.from(new Uint8Array(part).buffer)
    })
  }

  list(prefix: string, after = ''): Promise<ListedObject[]> {
    return this.#request('list', prefix, (start) =>
      [...this.#server.objects]
        .filter(([path]) => path.startsWith(start) && path > this.#prefix + after)
        .map(([path, { length }]) => ({ key: path.slice(this.#prefix.length), bytes: length }))
        .sort((one, other) => (one.key < other.key ? -1 : 1)),
    )
  }

  async folders(): Promise<string[]> {
    return [...new Set((await this.list('')).flatMap(({ key }) => /^([^/]+)\//.exec(key)?.[1] ?? []))]
  }

  async delete(key: string): Promise<void> {
    await this.#request('delete', key, (path) => this.#server.objects.delete(path))
  }

  close(): void {
    this.#isClosed = true
    for (const abort of this.#aborts) abort()
  }

  async #write(key: string, body: ObjectBody, replaces: boolean): Promise<boolean> {
    const chunks: Buffer[] = []
    for await (const chunk of body.chunks()) chunks.push(Buffer.from(chunk))
    const content = Buffer.concat(chunks)
    if (content.length !== body.bytes || crc32(content) !== body.crc)
      throw new BucketError(`${this.url}/${key} does not match its checksum`)
    return this.#request('put', key, (path) => {
      this.requests.put.bytes += content.length
      const isWritten = replaces || !this.#server.objects.has(path)
      if (isWritten) this.#server.objects.set(path, content)
      return isWritten
    })
  }

  #request<Result>(kind: RequestKind, key: string, serve: (path: string) => Result): Promise<Result> {
    const path = this.#prefix + key
    this.requests[kind].count++
    return new Promise((resolve, reject) => {
      const fail = (): void => {
        if (!this.#aborts.delete(fail)) return
        this.requests[kind].failures++
        reject(new BucketError(`${this.url} does not respond`))
      }
      this.#aborts.add(fail)
      if (this.#isClosed) return fail()
      const { delayMs = 0, fault } = this.#server.fateOf(kind, path, this) ?? {}
      const arrive = (): void => {
        if (fault === 'lost' || fault === 'repeated') serve(path)
        if (fault === 'failed' || fault === 'lost') fail()
        else resolve(serve(path))
        this.#aborts.delete(fail)
      }
      if (fault === 'late') fail()
      if (delayMs > 0) this.#server.clock.after(delayMs, arrive)
      else arrive()
    })
  }
}
