/** Tag and property of a marker message, which records that a parked message was resumed. */
export const RESUMED = 'TERN_RESUMED'

/**
 * Returns the properties of a marker message. A resumed message remains at its position in the
 * topic, and the marker is appended after it.
 * @param offset commit log offset of the parked message
 */
export function resumedMark(offset: number): string {
  return `TAGS\u0001${RESUMED}\u0002${RESUMED}\u0001${offset}\u0002`
}

/** Returns the commit log offset of the resumed message from the property of a marker; undefined for other values. */
export function resumedOffsetOf(value: string | undefined): number | undefined {
  return value !== undefined && /^\d{1,15}$/.test(value) ? Number(value) : undefined
}
