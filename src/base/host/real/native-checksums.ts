import { loadOptionalPackage } from './installed-package.ts'

type Checksum = (bytes: Uint8Array, before?: number) => number

interface Checksums {
  readonly crc32: Checksum
  readonly crc32c: Checksum
}

/** Hardware-accelerated checksums. Undefined if their native package is missing or cannot be loaded. */
export function nativeChecksums(): Checksums | undefined {
  try {
    return loadOptionalPackage('@node-rs/crc32') as Checksums | undefined
  } catch {
    // The package has no binary for some platforms. Callers then compute the same checksums without it.
    return undefined
  }
}
