/** Parses like Java's Long.parseLong: digits with an optional sign, without spaces. Otherwise returns NaN. */
export function javaInteger(text: string): number {
  return /^[+-]?\d{1,19}$/.test(text) ? Number(text) : Number.NaN
}
