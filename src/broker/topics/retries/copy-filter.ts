import { MqError } from '../../../base/errors.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { hasCopies } from '../../../protocol/model/copy-topics.ts'
import { isRetryTopic, SystemTopic } from '../../../protocol/model/names.ts'
import { ownerIn, type RetryOwner } from '../../../protocol/model/retry-owner.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { MessageFilter } from '../../../store/read/read-request.ts'
import type { CopyRights, ReadPermit, ReadUse } from '../view/read-permit.ts'
import { isPrivateRecord, originsOf } from './copy-origins.ts'
import type { RetryOwners } from './retry-owners.ts'
import { scanCheckedRecord } from './retry-record.ts'

/** Cost, in filter budget steps, of finding and checking a record's origin topics. */
const ORIGIN_CHECK_STEPS = 160

const scan = new RecordScan()

const ALL_RIGHTS: CopyRights = { hasDeny: false, isDenied: () => false, hasGroup: () => true }

/** Describes a read whose records may be copies from other topics, such as retries or dead letters. */
interface CopyRead {
  readonly topic: string
  readonly use: ReadUse
  /** The consumer group whose offset the read advances. Default: none. */
  readonly group?: string | undefined
  /** The reader's own filter, which runs next and never sees a hidden record. */
  readonly next?: MessageFilter | undefined
}

/** Returns the filter that hides forbidden copies. Undefined if none can be hidden, as in ordinary topics. */
export function copyFilterOf(
  owners: RetryOwners,
  permit: ReadPermit | undefined,
  read: CopyRead,
): CopyFilter | undefined {
  const { group, next, topic, use } = read
  const rights =
    permit && (hasCopies(topic) || owners.isGuardedStream(topic)) ? permit.copyRights(use) : undefined
  if (topic === SystemTopic.TIMER) return new CopyFilter(owners, rights ?? ALL_RIGHTS, false, next)
  if (!rights) return undefined
  const isOwn = group !== undefined && ownerIn(topic, group) !== undefined
  const mayHide = rights.hasDeny || (isRetryTopic(topic) && !isOwn)
  return mayHide ? new CopyFilter(owners, rights, isOwn, next) : undefined
}

/** Whether a record must not be returned to a lookup by key or id. */
export function isHiddenCopy(owners: RetryOwners, permit: ReadPermit, bytes: Buffer): boolean {
  const record = scanCheckedRecord(bytes)
  return (
    record !== undefined &&
    copyFilterOf(owners, permit, { topic: record.topic, use: 'lookUp' })?.hides(record) === true
  )
}

/** The error for a read that meets a copy that the user may not see, and must not skip it. */
export function hiddenCopyError(topic: string): MqError {
  return new MqError(
    'noPermission',
    `topic ${topic} has a copy of a message that the user has no permission to read: allow Sub on its original topic and group`,
  )
}

/**
 * Hides copies of messages from denied or private topics, and retries of groups that the reader has no permission for.
 * A group stops before a hidden retry of its own, so as not to lose it; other readers skip hidden records.
 */
export class CopyFilter implements MessageFilter {
  /** The position of the hidden retry before which the read has stopped. */
  stop: { readonly queueOffset: number; readonly physicalOffset: number } | undefined
  readonly #owners: RetryOwners
  readonly #rights: CopyRights
  readonly #isOwnRetryTopic: boolean
  readonly #nextFilter: MessageFilter | undefined
  readonly #deniedByTopic = new Map<string, boolean>()

  constructor(owners: RetryOwners, rights: CopyRights, isOwn: boolean, next: MessageFilter | undefined) {
    this.#owners = owners
    this.#rights = rights
    this.#isOwnRetryTopic = isOwn
    this.#nextFilter = next
  }

  /** Filter budget steps per record. Must equal those of the reader's own filter, whose budget the reader awaits. */
  get steps(): number {
    return this.#nextFilter?.steps ?? ORIGIN_CHECK_STEPS
  }

  mayMatch(tagsCode: number): boolean {
    return !this.stop && (this.#nextFilter?.mayMatch(tagsCode) ?? true)
  }

  matchesRecord(source: Buffer, at: number, end: number): boolean {
    const record = this.stop ? undefined : scanCheckedRecord(source, at, scan)
    if (!record) return false
    if (!this.hides(record)) return this.#nextFilter?.matchesRecord?.(source, at, end) ?? true
    if (this.#isOwnRetryTopic)
      this.stop = { queueOffset: record.queueOffset, physicalOffset: record.physicalOffset }
    return false
  }

  /** Moves the reader's next offset back to the hidden retry, if any. Call this after each read for a group. */
  endAtStop(reader: MessageReader): void {
    if (this.stop) reader.nextBeginOffset = Math.min(reader.nextBeginOffset, this.stop.queueOffset)
  }

  hides(record: RecordScan): boolean {
    if (isPrivateRecord(record)) return true
    if (this.#owners.isGuardedStream(record.topic)) {
      const origin = this.#owners.topicInKeyOf(record)
      return origin !== undefined && this.#isDenied(origin)
    }
    const owners = isRetryTopic(record.topic) ? this.#owners.ownersOf(record) : []
    if (!this.#isOwnRetryTopic && owners.length > 0 && !this.#mayReadRetry(record, owners)) return true
    return this.#rights.hasDeny && (originsOf(record, owners)?.some(this.#isDenied) ?? true)
  }

  /** Whether the reader may read this retry. If its owning group is unknown, that needs rights for all candidates. */
  #mayReadRetry(record: RecordScan, owners: readonly RetryOwner[]): boolean {
    if (owners.every(this.#isPermitted)) return true
    return this.#owners.knownOwnersOf(record)?.some(this.#isPermitted) ?? false
  }

  readonly #isPermitted = ({ group }: { readonly group: string }): boolean => this.#rights.hasGroup(group)

  readonly #isDenied = (topic: string): boolean => {
    const isDenied = this.#deniedByTopic.get(topic) ?? this.#rights.isDenied(topic)
    this.#deniedByTopic.set(topic, isDenied)
    return isDenied
  }
}
