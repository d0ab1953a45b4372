import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { ownerIn } from '../../../protocol/model/retry-owner.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { MessageFilter, ReadRequest, ReadStatus } from '../../../store/read/read-request.ts'
import type { QueueView } from '../view/queue-view.ts'
import type { RetryOwners } from './retry-owners.ts'
import { scanCheckedRecord } from './retry-record.ts'

/** Cost, in filter budget steps, of finding a record's owner. */
const OWNER_LOOKUP_STEPS = 80

const scan = new RecordScan()

/**
 * Like `QueueView.read`, for a retry topic. A group gets only its own retries, and the request's filter sees no others.
 * Readers that cannot own the topic, such as tools, get all records.
 */
export function readRetries(
  owners: RetryOwners,
  group: string,
  view: QueueView,
  request: ReadRequest,
  into: MessageReader,
): ReadStatus {
  if (!ownerIn(view.queue.topic, group)) return view.read(request, into)
  const filter = new OwnerFilter(owners, group, request.filter)
  const status = view.read({ ...request, filter }, into)
  if (filter.untraced.length === 0) return status
  return into.readBlock(() => owners.trace(filter.untraced), request, view)
}

class OwnerFilter implements MessageFilter {
  /** Log offsets of retries whose owning group is not known yet. If there are any, the read must be repeated. */
  readonly untraced: number[] = []
  readonly #owners: RetryOwners
  readonly #group: string
  readonly #nextFilter: MessageFilter | undefined

  constructor(owners: RetryOwners, group: string, next: MessageFilter | undefined) {
    this.#owners = owners
    this.#group = group
    this.#nextFilter = next
  }

  /** Filter budget steps per record. Must equal those of the caller's own filter, whose budget the caller awaits. */
  get steps(): number {
    return this.#nextFilter?.steps ?? OWNER_LOOKUP_STEPS
  }

  mayMatch(tagsCode: number): boolean {
    return this.#nextFilter?.mayMatch(tagsCode) ?? true
  }

  matchesRecord(source: Buffer, at: number, end: number): boolean {
    const record = scanCheckedRecord(source, at, scan)
    if (!record) return false
    const owners = this.#owners.knownOwnersOf(record)
    if (!owners) this.untraced.push(record.physicalOffset)
    const owner = owners?.find(this.#isReadingGroup)
    if (!owner || this.untraced.length > 0 || this.#owners.isObsolete(record, owner)) return false
    return this.#nextFilter?.matchesRecord?.(source, at, end) ?? true
  }

  readonly #isReadingGroup = ({ group }: { readonly group: string }): boolean => group === this.#group
}
