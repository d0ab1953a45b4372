// A note tells how one copy of a message is sent. A grant is a subscription's options in the same form. Both are stored.
//
//     bits 0-1   QoS
//     bit  2     note: the retain flag. Grant: Retain As Published
//     bit  3     note: it has the identifiers of all matching subscriptions. Grant: No Local
//     bits 4-31  subscription identifier, or 0

export type Qos = 0 | 1 | 2

export interface FilterOptions {
  readonly qos: Qos
  readonly isNoLocal: boolean
  /** Retain As Published. */
  readonly keepsRetain: boolean
  /** Retained messages are sent 0: always, 1: if the subscription is new, 2: never. */
  readonly retainHandling: number
  /** 0: none. */
  readonly identifier: number
}

const RETAIN = 4
export const NO_LOCAL = 8
export const MERGED = 8

export function noteOf(qos: number, isRetained: boolean, identifier: number): number {
  return identifier * 16 + (isRetained ? RETAIN : 0) + qos
}

export function grantOf({ identifier, isNoLocal, keepsRetain, qos }: FilterOptions): number {
  return noteOf(qos, keepsRetain, identifier) + (isNoLocal ? NO_LOCAL : 0)
}

export function qosOf(note: number): Qos {
  return (note & 3) as Qos
}

export function hasRetain(note: number): boolean {
  return (note & RETAIN) !== 0
}

export function identifierOf(note: number): number {
  return note >>> 4
}

/** The note of a subscriber's copy, from the note with which the message was published. */
export function granted(note: number, grant: number): number {
  return noteOf(Math.min(qosOf(note), qosOf(grant)), hasRetain(note & grant), identifierOf(grant))
}

/** The note of one copy for two subscriptions. */
export function merged(one: number, other: number): number {
  const note = noteOf(Math.max(qosOf(one), qosOf(other)), hasRetain(one | other), identifierOf(one))
  return note + (identifierOf(one) === identifierOf(other) ? one & MERGED : MERGED)
}
