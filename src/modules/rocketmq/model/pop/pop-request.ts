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
  /** The queue to pop from. Negative: any queue of the topic. */
  readonly queueId: number
  readonly countMax: number
  readonly invisibleMs: number
  /** Whether a group without an offset starts at the end of the queue. */
  readonly isFromEnd: boolean
  /** Whether to start at the exact end. RocketMQ's "from end" starts at the newest message, or a new queue's first. */
  readonly isEndExact?: boolean
  readonly isOrdered: boolean
  /** An id chosen by the client, which is the same for a pop and its retries. */
  readonly attemptId: string | undefined
  readonly expressionType: string
  readonly expression: string | undefined
  /** Whether the broker compares whole tags, for clients that do not. Default: it compares only their hashes. */
  readonly isTagExact?: boolean
  /** The queues of the topic that a pop from any queue may read. Default: all. */
  readonly queueIds?: ReadonlySet<number> | undefined
}

/** A pop that has passed all checks. Kept while it waits for messages. */
export interface ValidatedPop {
  readonly request: PopRequest
  readonly topic: Topic
  readonly filter: MessageFilter | undefined
  readonly permit: ReadPermit | undefined
  /** Random number that decides the queue order. Kept during a disk load, so the retry reads the loaded queue. */
  chance: number | undefined
}

/** A queue that a pop may take messages from. */
export interface QueueToRead {
  readonly topic: Topic
  readonly queueId: number
}

/** The result of a pop. */
export class PopResult {
  /** Wall clock time of the pop. */
  readonly popTimeMs: number
  /** Number of messages. */
  count = 0
  /** Size of the messages as they are stored. */
  bytes = 0
  /** Number of messages left in the queues that were read. */
  restCount = 0
  /** Whether data must be loaded from the disk before the pop can be completed. */
  isLoading = false
  /** Whether a queue was skipped because its messages are being fetched from object storage. */
  awaitsRemote = false
  /** Whether the filter's work budget ran out before all messages were examined. */
  isCutShort = false
  readonly queues: PoppedQueue[] = []
  readonly bodies: Buffer[] = []
  /** The check points that the revive log must record before the response is sent. */
  readonly checkPoints: PopCheckPoint[] = []

  readonly #queuesToRead: readonly QueueToRead[]
  #readQueueCount = 0

  /** @param places queues to read, in this order */
  constructor(popTimeMs: number, places: readonly QueueToRead[] = []) {
    this.popTimeMs = popTimeMs
    this.#queuesToRead = places
  }

  /** Whether some queues have not been read yet. */
  get isUnfinished(): boolean {
    return this.#readQueueCount < this.#queuesToRead.length
  }

  /** Number of queues that have not been read yet. */
  get remainingQueueCount(): number {
    return this.#queuesToRead.length - this.#readQueueCount
  }

  /** Returns the next queue to read, or undefined after the last. */
  nextQueue(): QueueToRead | undefined {
    return this.#queuesToRead[this.#readQueueCount++]
  }

  /** Skips the remaining queues. */
  skipRemainingQueues(): void {
    this.#readQueueCount = this.#queuesToRead.length
  }
}

/** The messages that a pop took from one queue, under the name and id that clients see (`aliasOf`). */
export interface PoppedQueue {
  readonly topic: string
  readonly queueId: number
  readonly startOffset: number
  readonly queueOffsets: readonly number[]
  /** Ordered pops only: number of earlier deliveries by queue offset, for messages that had any. */
  readonly consumedCounts: ReadonlyMap<number, number> | undefined
}
