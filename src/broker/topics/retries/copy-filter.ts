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
import { scanned } from './retry-record.ts'

/** Steps of finding and checking the origins of a record. */
const ORIGIN_STEPS = 160

const scan = new RecordScan()

const ALL_RIGHTS: CopyRights = { hasDeny: false, isDenied: () => false, hasGroup: () => true }

/** One read of a topic. */
interface CopyRead {
  readonly topic: string
  readonly use: ReadUse
  /** The group whose position the read moves. Default: none. */
  readonly group?: string | undefined
  /** The reader's own filter. It sees no hidden record. */
  readonly next?: MessageFilter | undefined
}

/** Returns the filter for a read. Undefined if nothing can be hidden, as in all ordinary topics. */
export function copyFilterOf(
  owners: RetryOwners,
  permit: ReadPermit | undefined,
  read: CopyRead,
): CopyFilter | undefined {
  const { group, next, topic, use } = read
  const rights = permit && hasCopies(topic) ? permit.copyRights(use) : undefined
  if (topic === SystemTopic.TIMER) return new CopyFilter(owners, rights ?? ALL_RIGHTS, false, next)
  if (!rights) return undefined
  const isOwn = group !== undefined && ownerIn(topic, group) !== undefined
  const mayHide = rights.hasDeny || (isRetryTopic(topic) && !isOwn)
  return mayHide ? new CopyFilter(owners, rights, isOwn, next) : undefined
}

/** Whether a record must not be returned to a lookup by key or id. */
export function isHiddenCopy(owners: RetryOwners, permit: ReadPermit, bytes: Buffer): boolean {
  const record = scanned(bytes)
  return (
    record !== undefined &&
    copyFilterOf(owners, permit, { topic: record.topic, use: 'lookUp' })?.hides(record) === true
  )
}

/** The error of a read that must not skip a hidden record. */
export function hiddenCopyError(topic: string): MqError {
  return new MqError(
    'noPermission',
    `topic ${topic} has a copy of a message that the user has no permission to read: allow Sub on its original topic and group`,
  )
}

/**
 * Hides the copies of messages from denied or private topics, and the retries of groups without a permission. Other readers
 * skip them, but a group stops before its own retries, which it would lose otherwise.
 */
export class CopyFilter implements MessageFilter {
  /** The retry before which the read has stopped. */
  stop: { readonly queueOffset: number; readonly physicalOffset: number } | undefined
  readonly #owners: RetryOwners
  readonly #rights: CopyRights
  readonly #isOwn: boolean
  readonly #next: MessageFilter | undefined
  readonly #deniedByTopic = new Map<string, boolean>()

  constructor(owners: RetryOwners, rights: CopyRights, isOwn: boolean, next: MessageFilter | undefined) {
    this.#owners = owners
    this.#rights = rights
    this.#isOwn = isOwn
    this.#next = next
  }

  /** The reader waits for the share of the budget that its own filter has. */
  get steps(): number {
    return this.#next?.steps ?? ORIGIN_STEPS
  }

  mayMatch(tagsCode: number): boolean {
    return !this.stop && (this.#next?.mayMatch(tagsCode) ?? true)
  }

  matchesRecord(source: Buffer, at: number, end: number): boolean {
    const record = this.stop ? undefined : scanned(source, at, scan)
    if (!record) return false
    if (!this.hides(record)) return this.#next?.matchesRecord?.(source, at, end) ?? true
    if (this.#isOwn) this.stop = { queueOffset: record.queueOffset, physicalOffset: record.physicalOffset }
    return false
  }

  /** Call this after each read for a group. */
  endAtStop(reader: MessageReader): void {
    if (this.stop) reader.nextBeginOffset = Math.min(reader.nextBeginOffset, this.stop.queueOffset)
  }

  hides(record: RecordScan): boolean {
    if (isPrivateRecord(record)) return true
    const owners = isRetryTopic(record.topic) ? this.#owners.ownersOf(record) : []
    if (!this.#isOwn && owners.length > 0 && !this.#hasOwner(record, owners)) return true
    return this.#rights.hasDeny && (originsOf(record, owners)?.some(this.#isDenied) ?? true)
  }

  /** Until an old retry is traced, it may belong to any one of its possible owners. */
  #hasOwner(record: RecordScan, owners: readonly RetryOwner[]): boolean {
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
