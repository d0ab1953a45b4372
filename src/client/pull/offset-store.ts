import { dirname } from 'node:path'
import { readNewest, replaceFile } from '../../base/atomic-file.ts'
import { messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { decodeOffsetTable, encodeOffsetTable } from '../../protocol/body/offset-table.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { type MessageQueue, messageQueueKey } from '../../protocol/model/message-queue.ts'
import { type ClientError, clientErrorOf } from '../client-error.ts'
import type { BrokerRequests } from '../cluster/broker-requests.ts'

/** Storage for the offsets of a consumer. */
export interface OffsetStore {
  /**
   * Returns the stored offset of a queue, or undefined if there is none.
   * @throws ClientError when it cannot be read now
   */
  read(queue: MessageQueue): Promise<number | undefined>
  /**
   * Stores offsets, and skips unchanged ones.
   * @returns the first error, which is also logged. Failed offsets are written with the next call.
   */
  write(offsets: ReadonlyMap<MessageQueue, number>): Promise<ClientError | undefined>
  /** Called when a pull request has already committed this offset at the broker. */
  markCommitted(queue: MessageQueue, offset: number): void
  /** Called when the consumer has given up a queue. Frees what is not needed to read its offset again. */
  forget?(queue: MessageQueue): void
}

/** The broker requests that `RemoteOffsetStore` needs. */
type OffsetRequests = Pick<BrokerRequests, 'committedOffset' | 'commitOffset' | 'masterAddress'>

interface CommittedOffset {
  readonly offset: number
  /** Address of the master that received the commit. A successor may lack it, and so needs the commit again. */
  readonly master: string | undefined
}

/** Offsets at the brokers, shared by the clients of a group. */
export class RemoteOffsetStore implements OffsetStore {
  readonly #brokers: OffsetRequests
  readonly #group: string
  readonly #log: Logger
  readonly #committedOffsets = new Map<string, CommittedOffset>()
  /** Topics for which a broker has an offset of the group. */
  readonly #topicsWithOffset = new Set<string>()

  constructor(brokers: OffsetRequests, group: string, log: Logger) {
    this.#brokers = brokers
    this.#group = group
    this.#log = log
  }

  async read(queue: MessageQueue): Promise<number | undefined> {
    const offset = await this.#brokers.committedOffset(this.#group, queue)
    if (offset !== undefined) this.markCommitted(queue, offset)
    else this.#committedOffsets.delete(messageQueueKey(queue))
    return offset
  }

  async write(offsets: ReadonlyMap<MessageQueue, number>): Promise<ClientError | undefined> {
    const writes: (Promise<ClientError | undefined> | ClientError | undefined)[] = []
    for (const [queue, offset] of offsets) {
      const write = this.#writeOne(queue, offset)
      // Wait for a topic's first commit. RocketMQ creates the group's offset table with it, and loses one of two that
      // arrive at once (ConsumerOffsetManager).
      writes.push(this.#topicsWithOffset.has(queue.topic) ? write : await write)
    }
    return (await Promise.all(writes)).find((failure) => failure !== undefined)
  }

  markCommitted(queue: MessageQueue, offset: number): void {
    this.#committedOffsets.set(messageQueueKey(queue), { offset, master: this.#brokers.masterAddress(queue) })
  }

  forget(queue: MessageQueue): void {
    this.#committedOffsets.delete(messageQueueKey(queue))
    this.#topicsWithOffset.delete(queue.topic)
  }

  async #writeOne(queue: MessageQueue, offset: number): Promise<ClientError | undefined> {
    const key = messageQueueKey(queue)
    const master = this.#brokers.masterAddress(queue)
    const written = this.#committedOffsets.get(key)
    if (written?.offset === offset && written.master === master) return undefined
    try {
      await this.#brokers.commitOffset(this.#group, queue, offset)
      this.#committedOffsets.set(key, { offset, master })
      this.#topicsWithOffset.add(queue.topic)
      return undefined
    } catch (error) {
      this.#log.warn(
        { group: this.#group, queue: key, offset, error: messageOf(error) },
        'could not commit an offset; retrying',
      )
      return clientErrorOf(error)
    }
  }
}

/** Offsets in a local file, for a client that consumes all queues itself. */
export class LocalOffsetStore implements OffsetStore {
  readonly #disk: Disk
  readonly #path: string
  readonly #log: Logger
  readonly #offsets = new Map<string, { readonly queue: MessageQueue; readonly offset: number }>()
  #isChanged = false
  #writing: Promise<ClientError | undefined> | undefined

  /**
   * @param path path of the file, which has the format of RocketMQ's clients. Its folder is
   *   created.
   * @throws MqError storeUnreadable when the file and its backup cannot be read
   */
  constructor(disk: Disk, path: string, log: Logger) {
    this.#disk = disk
    this.#path = path
    this.#log = log
    const found = readNewest(disk, this.#path, (content) =>
      decodeOffsetTable(JsonFields.ofFile(content, 'offset table')),
    )
    if (found?.isBackup) log.warn({ path }, 'the offset file is damaged; using its backup')
    for (const [queue, offset] of found?.value ?? []) {
      this.#offsets.set(messageQueueKey(queue), { queue, offset })
    }
  }

  async read(queue: MessageQueue): Promise<number | undefined> {
    return this.#offsets.get(messageQueueKey(queue))?.offset
  }

  async write(offsets: ReadonlyMap<MessageQueue, number>): Promise<ClientError | undefined> {
    for (const [queue, offset] of offsets) {
      const key = messageQueueKey(queue)
      if (this.#offsets.get(key)?.offset === offset) continue
      this.#offsets.set(key, { queue, offset })
      this.#isChanged = true
    }
    // Write one at a time, or a slow write could overwrite newer offsets.
    while (this.#writing) await this.#writing
    if (!this.#isChanged) return undefined
    this.#isChanged = false
    this.#writing = this.#writeFile().finally(() => {
      this.#writing = undefined
    })
    return this.#writing
  }

  markCommitted(): void {
    // Nothing to do: brokers do not store these offsets.
  }

  async #writeFile(): Promise<ClientError | undefined> {
    try {
      const table = new Map([...this.#offsets.values()].map(({ queue, offset }) => [queue, offset]))
      this.#disk.mkdirSync(dirname(this.#path))
      await replaceFile(this.#disk, this.#path, encodeOffsetTable(table))
      return undefined
    } catch (error) {
      this.#isChanged = true
      this.#log.warn(
        { path: this.#path, error: messageOf(error) },
        'could not write the offset file; retrying',
      )
      return clientErrorOf(error)
    }
  }
}

/** No storage: a broadcast consumer without a file starts at `from` each time. */
export class MemoryOffsetStore implements OffsetStore {
  async read(): Promise<undefined> {
    return undefined
  }

  async write(): Promise<undefined> {
    return undefined
  }

  markCommitted(): void {
    // Nothing is stored.
  }
}
