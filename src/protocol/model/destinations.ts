// What the tools know about the destinations of all protocols (docs/tools/doctor.md#overview).

/** `share` is a shared subscription of MQTT. An exchange stores nothing, so only searches and problems name one. */
export const DESTINATION_KINDS = ['topic', 'group', 'queue', 'exchange', 'session', 'share'] as const

/** The most destinations that a report has for each figure. */
export const DESTINATIONS_MAX = 1000

/** A consumer counts as stuck after this time without progress, unless a command sets another. */
export const STUCK_MS = 60_000

/** Unroutable messages and session takeovers are a problem for this long after the last one. */
export const RECENT_TROUBLE_MS: number = 5 * 60_000

export type DestinationName = {
  readonly kind: (typeof DESTINATION_KINDS)[number]
  readonly name: string
  /** The virtual host of a queue or exchange. */
  readonly vhost?: string | undefined
}

/** The figures that add up over destinations. Undefined: unknown, or without a meaning for the kind. */
export type DestinationAmounts = {
  /** Messages that are unread or unacknowledged. Dead letters are not part of it. */
  readonly backlog?: number | undefined
  readonly deadLetters?: number | undefined
  readonly bytes?: number | undefined
}

export type Destination = DestinationName &
  DestinationAmounts & {
    readonly consumers?: number | undefined
    readonly inPerSecond?: number | undefined
    readonly outPerSecond?: number | undefined
    /** The age of the oldest message of the backlog. */
    readonly ageMs?: number | undefined
    /** The longest time for which a consumer has had unacknowledged messages, and has settled none. */
    readonly stalledMs?: number | undefined
  }

/** The figures by which a report selects its destinations. */
export const RANKED_FIGURES = ['backlog', 'deadLetters', 'bytes', 'inPerSecond', 'outPerSecond'] as const

/** Each figure has its own function, because reading a field by a variable name is several times slower. */
const RANKS: Record<(typeof RANKED_FIGURES)[number], (each: Destination) => number> = {
  backlog: (each) => each.backlog ?? 0,
  deadLetters: (each) => each.deadLetters ?? 0,
  bytes: (each) => each.bytes ?? 0,
  inPerSecond: (each) => each.inPerSecond ?? 0,
  outPerSecond: (each) => each.outPerSecond ?? 0,
}

export const TROUBLE_KINDS = ['stuckConsumer', 'stuckSession', 'unroutable', 'takeovers'] as const

/** A problem of one destination. */
export interface Trouble {
  readonly kind: (typeof TROUBLE_KINDS)[number]
  readonly at: DestinationName
  /** Unacknowledged messages of the client, unroutable messages, or takeovers. */
  readonly count: number
  /** The time since the client's last progress, the last unroutable message, or the last takeover. */
  readonly sinceMs: number
  /** The client's name, as in the client list. */
  readonly client?: string | undefined
  /** The client's user, if only some may see who the client is. */
  readonly user?: string | undefined
  /** The client's address. For takeovers, the addresses of the last two connections. */
  readonly addresses?: readonly string[] | undefined
  /** For a stuck client: the backlog of its destination, and the age of the oldest message in it. */
  readonly backlog?: number | undefined
  readonly ageMs?: number | undefined
  /** Whether a queue is stuck with all its consumers. */
  readonly isCritical?: boolean | undefined
}

export function withoutClient(trouble: Trouble): Trouble {
  return { ...trouble, client: undefined, user: undefined, addresses: undefined }
}

/** The response to TERN_REPORT_DESTINATIONS. It has no consumer groups, because they span brokers. */
export interface DestinationReport {
  readonly totals: Record<keyof DestinationAmounts, number>
  readonly top: readonly Destination[]
}

/** Identifies a destination among those of all kinds. */
export function destinationKeyOf({ kind, name, vhost = '' }: DestinationName): string {
  return JSON.stringify([kind, vhost, name])
}

/** The ranks by which destinations are selected: by each figure, or in a search by the shortest name. */
export function ranksFor(contains: string | undefined): ((each: Destination) => number)[] {
  if (contains) return [({ name }) => 1 / (1 + name.length)]
  return RANKED_FIGURES.map((figure) => RANKS[figure])
}
