// Delivery flags (`note`) say how one copy is sent. A `grant` packs a subscription's options alike. Both are stored.
//
//     bits 0-1   QoS
//     bit  2     flags: retain. Grant: Retain As Published
//     bit  3     flags: send the identifiers of all matching subscriptions. Grant: No Local
//     bits 4-31  subscription identifier, or 0

export type Qos = 0 | 1 | 2

export interface FilterOptions {
  readonly qos: Qos
  readonly isNoLocal: boolean
  /** MQTT 5's subscription option Retain As Published. */
  readonly keepsRetain: boolean
  /** When to send retained messages. 0: always. 1: only if the subscription is new. 2: never. */
  readonly retainHandling: number
  /** The subscription identifier. 0: none. */
  readonly identifier: number
}

const RETAIN = 4
export const NO_LOCAL = 8
export const ALL_IDENTIFIERS_FLAG = 8

export function packDeliveryFlags(qos: number, isRetained: boolean, identifier: number): number {
  return identifier * 16 + (isRetained ? RETAIN : 0) + qos
}

export function packSubscriptionOptions({ identifier, isNoLocal, keepsRetain, qos }: FilterOptions): number {
  return packDeliveryFlags(qos, keepsRetain, identifier) + (isNoLocal ? NO_LOCAL : 0)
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

/** Returns the delivery flags of a subscriber's copy, from the published flags and the subscription's options. */
export function applySubscriptionOptions(note: number, grant: number): number {
  return packDeliveryFlags(Math.min(qosOf(note), qosOf(grant)), hasRetain(note & grant), identifierOf(grant))
}

/** Returns the delivery flags of one copy that serves two subscriptions. */
export function mergeDeliveryFlags(one: number, other: number): number {
  const note = packDeliveryFlags(
    Math.max(qosOf(one), qosOf(other)),
    hasRetain(one | other),
    identifierOf(one),
  )
  return (
    note + (identifierOf(one) === identifierOf(other) ? one & ALL_IDENTIFIERS_FLAG : ALL_IDENTIFIERS_FLAG)
  )
}
