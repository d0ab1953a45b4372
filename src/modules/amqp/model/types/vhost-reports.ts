// The JSON responses to admin requests about virtual hosts (docs/protocol/requests.md#virtual-hosts).

/** The name of the default exchange in permissions and tools. */
export const DEFAULT_EXCHANGE = 'amq.default'

export const PAGE_ITEMS_MAX = 1000

/** A page ends with the first item that takes it beyond this size. */
export const PAGE_BYTES_MAX: number = 512 * 1024

/** The most bytes of a message body that browsing returns. */
export const BROWSED_BYTES_MAX: number = 4 * 1024 * 1024

export const QUEUE_ORDERS = ['name', 'ready', 'unacked', 'bytes', 'consumers'] as const

export type JsonTable = Readonly<Record<string, unknown>>

export interface VhostPage<Item> {
  readonly items: readonly Item[]
  /** The number of items on all pages. */
  readonly total: number
}

export interface VhostLocation {
  /** The responding broker's group, if it is in a catalogue. */
  readonly ownGroup?: string | undefined
  /** The group that has the virtual host, if that is not the responding broker's group. */
  readonly elsewhere?: string | undefined
}

export type BrowsedMessage = MessageContent & {
  readonly exchange: string
  readonly routingKey: string
  readonly isRedelivered: boolean
  readonly storedMs: number
}

export type MessageContent = {
  readonly properties: JsonTable
  /** The first bytes of the body, in Base64. */
  readonly bodyBase64: string
  readonly bodyBytes: number
}

export type QueueAmounts = {
  readonly ready: number
  readonly unacked: number
  readonly bytes: number
  readonly consumers: number
}

export type QueueFigures = QueueAmounts & {
  readonly vhost: string
  readonly queue: string
  /** The queue's use. `delay`: its messages expire into other queues. `recovered`: it has a lost queue's messages. */
  readonly purpose: 'plain' | 'delay' | 'recovered'
}

/** The state of all queues of a broker. */
export interface QueueReport extends QueueAmounts {
  readonly queueCount: number
  /** The number of messages that could not be read from the store. */
  readonly lostCount: number
  /** The number of connections that are blocked from publishing, and the reason. */
  readonly blockedCount: number
  readonly refusal: string | undefined
  /** Why the queues cannot be loaded. */
  readonly problem: string | undefined
  /** The recovered queues first, then the queues with the most messages. */
  readonly largest: readonly QueueFigures[]
}

/** The message ids that a scan has yet to examine: from `next`, below `end`. */
export type ScanRange = Readonly<Record<'next' | 'end', number>>

/** The messages that a scan selects. */
export type MessageSelection = {
  /** `letters`: the ready dead letters. `arrivals`: also recent ones that are consumed. Default: the ready messages. */
  readonly scope: 'letters' | 'arrivals' | undefined
} & { readonly [Name in keyof ScanRange | 'fromMs' | 'toMs']?: number | undefined } & {
  readonly [Name in 'key' | 'grep' | 'cause' | 'origin']?: string | undefined
}

/** A dead letter has the exchange and key with which it had reached the queue where it died, and that death's fields. */
export interface ScannedMessage extends MessageContent {
  readonly id: number
  readonly storedMs: number
  readonly exchange: string
  readonly routingKey: string
  /** For a tail: whether the message is still ready. */
  readonly isWaiting?: boolean
}

export interface ScanPart extends ScanRange {
  readonly items: readonly ScannedMessage[]
  /** For a tail: the messages that are too old to be shown. */
  readonly missed: number
}

/** The result of one request that moves, deletes or counts messages. */
export interface MovePart extends ScanRange {
  readonly messages: number
  /** The messages that were refused, and the reason for the last one. */
  readonly failed: number
  readonly reason: string
  /** The handled dead letters, by the queue where they died. */
  readonly origins: readonly (readonly [string, number])[]
  /** The messages that remain in the queue. */
  readonly ready: number
  readonly unacked: number
}
