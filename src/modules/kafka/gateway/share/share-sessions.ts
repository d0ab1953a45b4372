import { DeadlineTimer } from '../../../../base/deadline-timer.ts'
import type { Clock } from '../../../../base/host.ts'
import { MultiMap } from '../../../../base/multi-map.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import { Refusal } from '../refusal.ts'
import { SessionEpoch, type ShareFetchRequest } from './share-api.ts'
import type { SharePartition } from './share-partition.ts'

const SESSIONS_MAX = 20_000
const CONNECTION_SESSIONS_MAX = 16
const SESSION_PARTITIONS_MAX = 10_000
const ALL_PARTITIONS_MAX = 500_000
const EPOCH_MAX = 0x7fffffff

/** What one member of a share group reads from this broker, and the locks that it holds. */
export class ShareSession {
  readonly key: string
  readonly group: string
  /** The connection that opened the session. */
  connection: KafkaConnection
  /** The session epoch that the next request must have. */
  epoch = 1
  /** The session's partitions, keyed by topic id in base64url. */
  readonly topics = new Map<string, Set<number>>()
  partitionCount = 0
  /** Counts fetches, to rotate the partition at which each one begins. */
  fetchCount = 0
  fetch: { cancel(): void } | undefined
  readonly #lockedPartitions = new Set<SharePartition>()
  readonly #timer: DeadlineTimer

  constructor(clock: Clock, key: string, group: string, connection: KafkaConnection) {
    this.key = key
    this.group = group
    this.connection = connection
    this.#timer = new DeadlineTimer(clock, () => this.expire(clock.monoMs()))
  }

  /** Tracks a partition for lock expiry. Called when the session has acquired or renewed locks in it. */
  trackLocks(partition: SharePartition): void {
    this.#lockedPartitions.add(partition)
    this.#timer.fireBy(partition.cursor.dueMsOf(this))
  }

  /** Releases the locks that expire by `byMs`. @returns when the next lock expires */
  expire(byMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY
    for (const partition of this.#lockedPartitions) {
      partition.expire(this, byMs)
      const dueMs = partition.cursor.dueMsOf(this)
      if (partition.isCurrent && Number.isFinite(dueMs)) nextMs = Math.min(nextMs, dueMs)
      else this.#lockedPartitions.delete(partition)
    }
    return nextMs
  }

  get memberId(): string {
    return this.key.slice(this.group.length + 1)
  }

  stop(): void {
    this.#timer.cancel()
    this.fetch?.cancel()
  }
}

/** The share sessions of a gateway. A session ends with its connection, so none is idle for long. */
export class ShareSessions {
  readonly #clock: Clock
  readonly #byKey = new Map<string, ShareSession>()
  readonly #byConnection = new MultiMap<KafkaConnection, ShareSession>()
  #partitionCount = 0
  #isStopped = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the session of a request, and advances its epoch. A member that opens it again keeps its locks.
   * @throws Refusal
   */
  begin(group: string, memberId: string, epoch: number, connection: KafkaConnection): ShareSession {
    const key = `${group} ${memberId}`
    const session = epoch === SessionEpoch.OPEN ? this.#open(key, group, connection) : this.#byKey.get(key)
    if (!session) throw new Refusal(ErrorCode.SHARE_SESSION_NOT_FOUND, 'the member has no share session here')
    if (epoch !== SessionEpoch.OPEN && epoch !== SessionEpoch.CLOSE && epoch !== session.epoch)
      throw new Refusal(
        ErrorCode.INVALID_SHARE_SESSION_EPOCH,
        `the session epoch must be ${session.epoch}, got ${epoch}`,
      )
    session.epoch = (epoch % EPOCH_MAX) + 1
    return session
  }

  /**
   * Adds and removes a session's partitions.
   * @throws Refusal if there are too many. The session is then closed
   */
  update(session: ShareSession, { forgottenTopics, topics }: ShareFetchRequest): void {
    for (const { partitions, topicId } of topics) {
      const id = topicId.toString('base64url')
      for (const { partition } of partitions)
        session.topics.set(id, (session.topics.get(id) ?? new Set<number>()).add(partition))
    }
    for (const { partitions, topicId } of forgottenTopics) {
      const id = topicId.toString('base64url')
      const known = session.topics.get(id)
      for (const partition of partitions) known?.delete(partition)
      if (known?.size === 0) session.topics.delete(id)
    }
    const count = [...session.topics.values()].reduce((sum, { size }) => sum + size, 0)
    this.#partitionCount += count - session.partitionCount
    session.partitionCount = count
    if (count <= SESSION_PARTITIONS_MAX && this.#partitionCount <= ALL_PARTITIONS_MAX) return
    this.close(session)
    throw sessionLimitRefusal(
      `a share session may have ${SESSION_PARTITIONS_MAX} partitions, and all together ${ALL_PARTITIONS_MAX}`,
    )
  }

  /** Closes a session, and releases its locked records. */
  close(session: ShareSession): void {
    if (this.#remove(session)) session.expire(Number.POSITIVE_INFINITY)
  }

  connectionClosed(connection: KafkaConnection): void {
    for (const session of [...this.#byConnection.of(connection)]) this.close(session)
  }

  /** Ends all sessions without releasing their records, so that a broker stop is not a failed delivery. */
  stop(): void {
    this.#isStopped = true
    for (const session of this.#byKey.values()) this.#remove(session)
  }

  #open(key: string, group: string, connection: KafkaConnection): ShareSession {
    if (this.#isStopped || connection.isClosed)
      throw new Refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER, 'the broker is shutting down')
    const known = this.#byKey.get(key)
    if (
      !known &&
      (this.#byKey.size >= SESSIONS_MAX || this.#byConnection.countOf(connection) >= CONNECTION_SESSIONS_MAX)
    )
      throw sessionLimitRefusal(
        `a broker may have ${SESSIONS_MAX} share sessions, and a connection ${CONNECTION_SESSIONS_MAX}`,
      )
    if (known) this.#byConnection.delete(known.connection, known)
    const session = known ?? new ShareSession(this.#clock, key, group, connection)
    session.connection = connection
    session.topics.clear()
    this.#byKey.set(key, session)
    this.#byConnection.add(connection, session)
    return session
  }

  #remove(session: ShareSession): boolean {
    if (this.#byKey.get(session.key) !== session) return false
    this.#byKey.delete(session.key)
    this.#byConnection.delete(session.connection, session)
    this.#partitionCount -= session.partitionCount
    session.stop()
    return true
  }
}

function sessionLimitRefusal(reason: string): Refusal {
  return new Refusal(ErrorCode.SHARE_SESSION_LIMIT_REACHED, reason)
}
