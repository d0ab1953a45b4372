import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import type { MessageFilter } from '../../../../store/read/read-request.ts'
import type { PopCheckPoint } from './check-points/check-point.ts'

/** A pop request, as a gateway passes it on (docs/protocol/requests.md#pop). */
export interface PopRequest {
  /** `Client.connectionId` of the member that pops, for reports. Undefined if it has not registered. */
  readonly connectionId?: number | undefined
  readonly group: string
  readonly topic: string
  /** Negative: any queue of the topic. */
  readonly queueId: number
  readonly countMax: number
  readonly invisibleMs: number
  /** Whether a group without an offset starts at the end of the queue. */
  readonly isFromEnd: boolean
  /**
   * Whether that is the exact end. RocketMQ starts at the newest message instead, or at the first
   * one of a young queue.
   */
  readonly isEndExact?: boolean
  readonly isOrdered: boolean
  /** Chosen by the client; the same for a pop and its retries. */
  readonly attemptId: string | undefined
  readonly expressionType: string
  readonly expression: string | undefined
  /** Whether tags are compared, for a client that does not do that itself. Default: only their hashes are. */
  readonly isTagExact?: boolean
  /** The queues of the topic that a pop from any queue may read. Default: all. */
  readonly queueIds?: ReadonlySet<number> | undefined
}

/** A pop that has passed all checks. Kept while it waits for messages. */
export interface Pop {
  readonly request: PopRequest
  readonly topic: Topic
  readonly filter: MessageFilter | undefined
  readonly permit: ReadPermit | undefined
  /** Decides the order of its queues. Kept during a load, which would be in vain with another order. */
  chance: number | undefined
}

/** A queue that a pop may take messages from. */
export interface Place {
  readonly topic: Topic
  readonly queueId: number
}

/** The result of a pop. */
export class PopResult {
  /** Wall clock time. */
  readonly popTimeMs: number
  /** Number of messages. */
  count = 0
  /** Size of the messages as they are stored. */
  bytes = 0
  /** Number of messages left in the queues that were read. */
  restCount = 0
  /** Whether data must be loaded from the disk before the pop can be completed. */
  isLoading = false
  /** Whether a queue was left out until its messages arrive from the bucket. */
  awaitsRemote = false
  /** Whether the filter has had no time for all messages. */
  isCutShort = false
  readonly queues: PoppedQueue[] = []
  readonly bodies: Buffer[] = []
  /** Must be recorded in the revive log before the response is sent. */
  readonly checkPoints: PopCheckPoint[] = []

  readonly #places: readonly Place[]
  #lookedCount = 0

  /** @param places queues to read, in this order */
  constructor(popTimeMs: number, places: readonly Place[] = []) {
    this.popTimeMs = popTimeMs
    this.#places = places
  }

  /** Whether some queues have not been read yet. */
  get isUnfinished(): boolean {
    return this.#lookedCount < this.#places.length
  }

  /** Number of queues that have not been read yet. */
  get restPlaceCount(): number {
    return this.#places.length - this.#lookedCount
  }

  /** Returns the next queue to read, or undefined after the last. */
  nextPlace(): Place | undefined {
    return this.#places[this.#lookedCount++]
  }

  /** Skips the remaining queues. */
  leaveRest(): void {
    this.#lookedCount = this.#places.length
  }
}

/** Messages that a pop took from one queue, as clients know it (see `aliasOf`). */
export interface PoppedQueue {
  readonly topic: string
  readonly queueId: number
  readonly startOffset: number
  readonly queueOffsets: readonly number[]
  /** Ordered pops only: number of earlier deliveries by queue offset, for messages that had any. */
  readonly consumedCounts: ReadonlyMap<number, number> | undefined
}
