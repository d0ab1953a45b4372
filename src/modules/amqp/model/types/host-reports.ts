// Responses about virtual hosts and their content (docs/protocol/requests.md#virtual-hosts). They are plain JSON.

/** The name of the default exchange in permissions and tools. */
export const DEFAULT_EXCHANGE = 'amq.default'

export const PAGE_ITEMS_MAX = 1000

/** A page ends with the item that exceeds this size. */
export const PAGE_BYTES_MAX: number = 512 * 1024

/** The longest start of a body that tools can get. */
export const BROWSED_BYTES_MAX: number = 4 * 1024 * 1024

export const QUEUE_ORDERS = ['name', 'ready', 'unacked', 'bytes', 'consumers'] as const

export type JsonTable = Readonly<Record<string, unknown>>

export interface HostPage<Item> {
  readonly items: readonly Item[]
  /** Of all pages. */
  readonly total: number
}

export interface HostPlace {
  /** The group of the responding broker, if it is in a catalogue. */
  readonly ownGroup?: string | undefined
  /** The group of the host, if it is another one. */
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
  /** The start of the body. */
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
  /** `delay`: its messages expire into other queues. `recovered`: it has messages whose queue was lost. */
  readonly purpose: 'plain' | 'delay' | 'recovered'
}

/** The state of all queues of a broker. */
export interface QueueReport extends QueueAmounts {
  readonly queueCount: number
  /** Messages that could not be read. */
  readonly lostCount: number
  /** Connections that may not publish, and why. */
  readonly blockedCount: number
  readonly refusal: string | undefined
  /** Why the queues cannot be loaded. */
  readonly problem: string | undefined
  /** Recovered queues, and then those with the most messages. */
  readonly largest: readonly QueueFigures[]
}
