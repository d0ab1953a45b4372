import type { Host } from '../../../../base/host.ts'
import type { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import { FETCH_BY_ID_SINCE, type FetchRequest } from './fetch-api.ts'
import { FetchSession, sessionBytesOf } from './fetch-session.ts'

/** The epochs of full fetches: one requests a new session, the other none. */
const INITIAL_EPOCH = 0
const FINAL_EPOCH = -1

const INT32_MAX = 0x7fffffff

/** All sessions may have this share of the machine's memory, up to `BYTES_MAX`. */
const MEMORY_SHARE = 1 / 64
const BYTES_MAX = 128 * 1024 * 1024

/** One session may have this share of that. */
const SESSION_SHARE = 1 / 4

/** A session may be evicted when it was unused for this long, as in Kafka. No fetch waits as long. */
export const EVICTION_MS = 120_000

interface Slot {
  readonly session: FetchSession
  readonly user: string | undefined
  nextEpoch: number
  usedMs: number
}

/** Whether a request names only the changes of a session. */
export function isIncremental({ sessionEpoch }: FetchRequest): boolean {
  return sessionEpoch !== INITIAL_EPOCH && sessionEpoch !== FINAL_EPOCH
}

/**
 * The fetch sessions of a gateway. A connection has at most one, which ends with it. So nobody else can use or
 * close a session, and it has one fetch at a time. To other connections it looks evicted.
 */
export class FetchSessions {
  readonly #host: Pick<Host, 'clock'>
  readonly #watches: QueueWatches
  readonly #bytesMax: number
  /** Least recently used first. */
  readonly #slots = new Map<KafkaConnection, Slot>()
  #bytes = 0
  #lastId = 0

  constructor(host: Pick<Host, 'clock' | 'memoryBytes' | 'processBytes'>, watches: QueueWatches) {
    this.#host = host
    this.#watches = watches
    this.#bytesMax = Math.min((host.processBytes ?? host.memoryBytes) * MEMORY_SHARE, BYTES_MAX)
  }

  /** @returns the session of a fetch; undefined for a full fetch without one; or the code of an empty response */
  begin(request: FetchRequest, { connection, version }: KafkaCaller): FetchSession | number | undefined {
    const isById = version >= FETCH_BY_ID_SINCE
    const slot = this.#slots.get(connection)
    const isNamed = slot?.session.id === request.sessionId
    if (!isIncremental(request)) {
      const isInitial = request.sessionEpoch === INITIAL_EPOCH
      if (isNamed || isInitial) this.close(connection)
      return isInitial ? this.#create(request, connection, isById) : undefined
    }
    if (!slot || !isNamed || slot.user !== connection.caller.user) return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    if (request.sessionEpoch !== slot.nextEpoch) return ErrorCode.INVALID_FETCH_SESSION_EPOCH
    if (isById !== slot.session.isById) return ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR
    const { session } = slot
    this.#use(slot, request, connection)
    const { isEmpty } = session
    if (!isEmpty && this.#makeRoom(session.bytes, 0)) return session
    this.close(connection)
    return isEmpty ? ErrorCode.NONE : ErrorCode.FETCH_SESSION_ID_NOT_FOUND
  }

  /** Ends the session of a connection, if it has one. */
  close(connection: KafkaConnection): void {
    const session = this.#slots.get(connection)?.session
    if (!session) return
    this.#slots.delete(connection)
    this.#bytes -= session.bytes
    session.close()
  }

  closeAll(): void {
    for (const connection of this.#slots.keys()) this.close(connection)
  }

  #create(request: FetchRequest, connection: KafkaConnection, isById: boolean): FetchSession | undefined {
    const bytes = sessionBytesOf(request)
    const isEmpty = request.topics.every(({ partitions }) => partitions.length === 0)
    if (isEmpty || connection.isClosed || !this.#makeRoom(bytes, bytes)) return undefined
    this.#lastId = following(this.#lastId)
    const session = new FetchSession(this.#lastId, isById, this.#watches)
    const slot = { session, user: connection.caller.user, nextEpoch: INITIAL_EPOCH, usedMs: 0 }
    this.#use(slot, { ...request, forgottenTopics: [] }, connection)
    return session
  }

  #use(slot: Slot, request: FetchRequest, connection: KafkaConnection): void {
    const { session } = slot
    slot.nextEpoch = following(slot.nextEpoch)
    slot.usedMs = this.#host.clock.monoMs()
    this.#slots.delete(connection)
    this.#slots.set(connection, slot)
    this.#bytes -= session.bytes
    session.begin(request)
    this.#bytes += session.bytes
  }

  /** @returns whether a session of this size fits, after the eviction of unused ones */
  #makeRoom(sessionBytes: number, addedBytes: number): boolean {
    if (sessionBytes > this.#bytesMax * SESSION_SHARE) return false
    while (this.#bytes + addedBytes > this.#bytesMax) {
      const [oldest] = this.#slots
      if (!oldest || this.#host.clock.monoMs() - oldest[1].usedMs < EVICTION_MS) return false
      this.close(oldest[0])
    }
    return true
  }
}

/** Ids and epochs are positive, and wrap around. */
function following(value: number): number {
  return (value % INT32_MAX) + 1
}
