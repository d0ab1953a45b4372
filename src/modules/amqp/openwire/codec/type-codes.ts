// The OpenWire type codes that are read and written directly, without the shapes in `commands.ts`.
export const MESSAGE_TYPES = {
  none: 23,
  bytes: 24,
  map: 25,
  object: 26,
  stream: 27,
  text: 28,
  blob: 29,
} as const

export const ID_TYPES = {
  message: 110,
  transaction: 111,
  xa: 112,
  connection: 120,
  consumer: 122,
  producer: 123,
} as const

/** From this OpenWire version on, a message id can have a text view, which applications see instead of its numbers. */
export const TEXT_VIEW_VERSION = 10

export function isMessage(type: number): boolean {
  return type >= MESSAGE_TYPES.none && type <= MESSAGE_TYPES.blob
}
