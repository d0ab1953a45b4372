import { installed } from './installed-package.ts'

export type Checksum = (bytes: Buffer) => number

/** CRC-32C by the instructions of the processor. Undefined if its package is missing, or cannot be loaded here. */
export function nativeCrc32c(): Checksum | undefined {
  try {
    return (installed('@node-rs/crc32') as { crc32c: Checksum } | undefined)?.crc32c
  } catch {
    // it has no binary for some platforms. The caller's own loop has the same results
    return undefined
  }
}
