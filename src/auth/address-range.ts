import { copiedString } from '../base/own-memory.ts'
import { ipBytesOf } from '../protocol/bytes/host-address.ts'

interface AddressRange {
  readonly bytes: readonly number[]
  /** CIDR prefix length. Undefined for a single address. */
  readonly bits: number | undefined
}

/** Cache of parsed IP ranges, because every request checks the same few, and parsing is slow. */
const parsedRanges = new Map<string, AddressRange>()
const CACHED_RANGES_MAX = 16_384

/** Whether a text is an IP address or a CIDR range. */
export function isAddressRange(text: string): boolean {
  return rangeOf(text) !== undefined
}

/** Returns the 4 or 16 bytes of an IP address. Undefined for any other text. */
export function addressBytesOf(ip: string): readonly number[] | undefined {
  const range = rangeOf(ip)
  return range?.bits === undefined ? range?.bytes : undefined
}

/** Whether an address is equal to `range` or within it. Always false for invalid texts. */
export function isInRange(ip: string, range: string): boolean {
  const bytes = addressBytesOf(ip)
  const start = rangeOf(range)
  if (!bytes || !start || bytes.length !== start.bytes.length) return false
  for (let at = 0, bits = start.bits ?? bytes.length * 8; bits > 0; at++, bits -= 8) {
    const difference = (bytes[at] as number) ^ (start.bytes[at] as number)
    if (difference >> Math.max(8 - bits, 0) !== 0) return false
  }
  return true
}

function rangeOf(text: string): AddressRange | undefined {
  const known = parsedRanges.get(text)
  if (known) return known
  const range = parseRange(text)
  if (!range) return undefined
  if (parsedRanges.size >= CACHED_RANGES_MAX) parsedRanges.clear()
  parsedRanges.set(copiedString(text), range)
  return range
}

function parseRange(text: string): AddressRange | undefined {
  const [ip = '', bitsText, ...rest] = text.split('/')
  const bytes = bytesOf(ip)
  if (!bytes || rest.length > 0) return undefined
  if (bitsText === undefined) return { bytes, bits: undefined }
  const bits = Number(bitsText)
  return /^\d{1,3}$/.test(bitsText) && bits <= bytes.length * 8 ? { bytes, bits } : undefined
}

function bytesOf(ip: string): number[] | undefined {
  // Refuse ambiguous addresses such as 010.1.1.1, which could be octal or decimal.
  if (!/^[\d.]{7,15}$|^[\da-fA-F:.]{2,45}$/.test(ip)) return undefined
  try {
    return [...ipBytesOf(ip)]
  } catch {
    return undefined
  }
}
