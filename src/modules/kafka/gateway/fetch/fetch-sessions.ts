import type { Host } from '../../../../base/host.ts'
import type { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import { FETCH_BY_ID_SINCE, type FetchRequest } from './fetch-api.ts'
import { FetchSession, sessionBytesOf } from './fetch-session.ts'

/** The session epochs of full fetches: `INITIAL_EPOCH` requests a new session, `FINAL_EPOCH` none. */
const INITIAL_EPOCH = 0
const FINAL_EPOCH = -1

const INT32_MAX = 0x7fffffff

/** The fraction of the machine's memory that all fetch sessions may use, up to `BYTES_MAX`. */
const MEMORY_SHARE = 1 / 64
const BYTES_MAX = 128 * 1024 * 1024

/** The fraction of the memory for all fetch sessions that one session may use. */
const SESSION_SHARE = 1 / 4

/** A session that was unused for this long may be evicted, as in Kafka. No fetch waits that long. */
export const EVICTION_MS = 120_000

interface SessionEntry {
  readonly session: FetchSession
  readonly user: string | undefined
  nextEpoch: number
  usedMs: number
}

/** Whether a fetch is incremental: it names only the changes to its session. */
export function isIncremental({ sessionEpoch }: FetchRequest): boolean {
  return sessionEpoch !== INITIAL_EPOCH && sessionEpoch !== FINAL_EPOCH
}

/**
 * The fetch sessions of a gateway. A connection has at most one, which ends with the connection. So no other client can
 * use or close a session, and it has one fetch at a time. To other connections it looks evicted.
 */
export class FetchSessions {
  readonly #host: Pick<Host, 'clock'>
  readonly #watches: QueueWatches
  readonly #bytesMax: number
  /** The session of each connection, least recently used first. */
  readonly #entries = new Map<KafkaConnection, SessionEntry>()
  #bytes = 0
  #lastId = 0

  constructor(host: Pick<Host, 'clock' | 'memoryBytes' | 'processBytes'>, watches: QueueWatches) {
    this.#host = host
    this.#watches = watches
    this.#bytesMax = Math.min((host.processBytes ?? host.memoryBytes) * MEMORY_SHARE, BYTES_MAX)
  }

  /** @returns the fetch's session; undefined for a full fetch without one; or the error code for an empty response */
  begin(request: FetchRequest, { connection, version }: KafkaCaller): FetchSession | number | undefined {
    const isById = version >= FETCH_BY_ID_SINCE
    const slot = this.#entries.get(connection)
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
    this.#advanceSession(slot, request, connection)
    const { isEmpty } = session
    if (!isEmpty && this.#makeRoom(session.bytes, 0)) return session
    this.close(connection)
    return isEmpty ? ErrorCode.NONE : ErrorCode.FETCH_SESSION_ID_NOT_FOUND
  }

  /** Ends the session of a connection, if it has one. */
  close(connection: KafkaConnection): void {
    const session = this.#entries.get(connection)?.session
    if (!session) return
    this.#entries.delete(connection)
    this.#bytes -= session.bytes
    session.close()
  }

  closeAll(): void {
    for (const connection of this.#entries.keys()) this.close(connection)
  }

  #create(request: FetchRequest, connection: KafkaConnection, isById: boolean): FetchSession | undefined {
    const bytes = sessionBytesOf(request)
    const isEmpty = request.topics.every(({ partitions }) => partitions.length === 0)
    if (isEmpty || connection.isClosed || !this.#makeRoom(bytes, bytes)) return undefined
    this.#lastId = nextPositiveInt32(this.#lastId)
    const session = new FetchSession(this.#lastId, isById, this.#watches)
    const slot = { session, user: connection.caller.user, nextEpoch: INITIAL_EPOCH, usedMs: 0 }
    this.#advanceSession(slot, { ...request, forgottenTopics: [] }, connection)
    return session
  }

  #advanceSession(slot: SessionEntry, request: FetchRequest, connection: KafkaConnection): void {
    const { session } = slot
    slot.nextEpoch = nextPositiveInt32(slot.nextEpoch)
    slot.usedMs = this.#host.clock.monoMs()
    this.#entries.delete(connection)
    this.#entries.set(connection, slot)
    this.#bytes -= session.bytes
    session.begin(request)
    this.#bytes += session.bytes
  }

  /** Evicts unused fetch sessions to free memory. @returns whether a session of this size fits then */
  #makeRoom(sessionBytes: number, addedBytes: number): boolean {
    if (sessionBytes > this.#bytesMax * SESSION_SHARE) return false
    while (this.#bytes + addedBytes > this.#bytesMax) {
      const [oldest] = this.#entries
      if (!oldest || this.#host.clock.monoMs() - oldest[1].usedMs < EVICTION_MS) return false
      this.close(oldest[0])
    }
    return true
  }
}

/** Returns the next session id or epoch. Both are positive, and wrap around. */
function nextPositiveInt32(value: number): number {
  return (value % INT32_MAX) + 1
}
