import { MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import {
  hasRecords,
  type RecordPage,
  type RecordSource,
  type SourceState,
} from '../../store/copy/record-source.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { QueueRange } from '../../store/segments/run.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import { remoteRecords } from './record-calls.ts'

/** Another replica and its state at the beginning of a repair. */
export interface SourceReplica extends SourceState {
  readonly name: string
  readonly records: RecordSource
}

export type Calls = Pick<ReplicaCalls, 'call' | 'peers'>

interface SourceReplicasParts {
  readonly store: MessageStore
  readonly calls: Calls
  readonly log: Logger
  /** The replicas whose last read has failed. They are asked last. */
  readonly failing: Set<string>
}

/** The replicas that one repair attempt reads from. Tracks which of them have sent all that they have. */
export class SourceReplicas {
  /** The connected replicas that may have more records at the next repair attempt. */
  readonly pending = new Set<string>()
  readonly #parts: SourceReplicasParts
  readonly #askedReplicas: string[] = []
  #usableReplicas: SourceReplica[] = []

  /** Finds the replicas to repair from. @param logEnd those with a shorter log may lack records or have stale ones */
  static async find(parts: SourceReplicasParts, logEnd: number): Promise<SourceReplicas> {
    const sources = new SourceReplicas(parts)
    await Promise.all(parts.calls.peers().map((name) => sources.#add(name, logEnd)))
    const failures = ({ name }: SourceReplica): number => Number(parts.failing.has(name))
    sources.#usableReplicas.sort(
      (one, other) =>
        Number(one.lacksSorted) - Number(other.lacksSorted) ||
        failures(one) - failures(other) ||
        one.expiredEnd - other.expiredEnd ||
        other.logStart - one.logStart,
    )
    return sources
  }

  private constructor(parts: SourceReplicasParts) {
    this.#parts = parts
  }

  /** The best replica to repair from: the one with the most records. Complete replicas come first. */
  get best(): SourceReplica | undefined {
    return this.#usableReplicas[0]
  }

  get answered(): string[] {
    return this.#askedReplicas.filter((name) => !this.pending.has(name))
  }

  /** A read function for each replica, the best first. Each throws MqError busy if its replica fails. */
  get readers(): RecordSource['read'][] {
    return this.#usableReplicas.map((source) => async (range) => {
      const page = await this.#readFrom(source, range)
      if (!page) throw new MqError('busy', `${source.name} did not send the records of ${range.topic}`)
      return page
    })
  }

  /** Asks one replica after the other, until one has records. */
  async read(range: QueueRange): Promise<RecordPage[]> {
    const pages: RecordPage[] = []
    for (const source of this.#usableReplicas) {
      const page = await this.#readFrom(source, range)
      if (page) pages.push(page)
      if (hasRecords(page?.kind)) break
    }
    return pages
  }

  async #readFrom(
    { isMaster, lacksSorted, name, records }: SourceReplica,
    range: QueueRange,
  ): Promise<RecordPage | undefined> {
    const page = await records.read(range).catch((error) => void this.failed(name, error))
    if (page && page.next <= range.from)
      throw new MqError('badBody', `${name} has sent an empty range of ${range.topic}`)
    if (page?.kind === 'waiting' && isMaster) this.pending.add(name)
    return page?.kind === 'expired' && lacksSorted ? { ...page, kind: 'missing' } : page
  }

  /** Leaves a replica out of the rest of this attempt. */
  failed(name: string, error: unknown): void {
    this.#parts.log.debug(
      { peer: name, error: messageOf(error) },
      'could not get records from another replica',
    )
    this.#parts.failing.add(name)
    this.pending.add(name)
    this.#usableReplicas = this.#usableReplicas.filter((source) => source.name !== name)
  }

  async #add(name: string, logEnd: number): Promise<void> {
    const { calls, store } = this.#parts
    const records = remoteRecords(calls, name)
    try {
      const state = await records.state()
      const { carriedFrom, confirmedEnd, isMaster, lacksSorted } = state
      // Only carried records from before the local log's start can be missing. Later ones arrive with the log.
      const lacksCarried = carriedFrom !== undefined && carriedFrom < store.log.minOffset
      // A replica that is too far behind to catch up with this log counts as absent.
      if (confirmedEnd > 0 && confirmedEnd < Math.min(logEnd, store.log.minOffset)) return
      this.#askedReplicas.push(name)
      if (confirmedEnd === 0) {
        if (isMaster) this.pending.add(name)
      } else if (confirmedEnd < logEnd || (lacksSorted && isMaster)) this.pending.add(name)
      else this.#usableReplicas.push({ ...state, name, records, lacksSorted: lacksSorted || lacksCarried })
    } catch (error) {
      this.failed(name, error)
    }
  }
}
