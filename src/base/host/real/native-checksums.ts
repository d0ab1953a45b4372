import { installed } from './installed-package.ts'

type Checksum = (bytes: Uint8Array, before?: number) => number

interface Checksums {
  readonly crc32: Checksum
  readonly crc32c: Checksum
}

/** Checksums by the instructions of the processor. Undefined if their package is missing, or cannot be loaded here. */
export function nativeChecksums(): Checksums | undefined {
  try {
    return installed('@node-rs/crc32') as Checksums | undefined
  } catch {
    // the package has no binary for some platforms. The caller's own code has the same results
    return undefined
  }
}
