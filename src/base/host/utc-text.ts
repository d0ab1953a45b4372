/** A time in ISO 8601, for layers that may not use `Date`. This function reads no clock. */
export function utcText(epochMs: number): string {
  return new Date(epochMs).toISOString()
}
