/** Formats a time as ISO 8601, for layers that may not use `Date`. It reads no clock. */
export function utcText(epochMs: number): string {
  return new Date(epochMs).toISOString()
}
