/** Number of log bytes per checksum: one kernel page, so that verifying a read needs no extra device read. */
export const CHECKSUM_BLOCK_BYTES = 4096

/** Reason text for a record that `ReadCheck.isDamaged` rejects. */
export const WRONG_CHECKSUM = 'it does not match the checksum of the log'

/** Result of a checksum check. `unknown`: some of the bytes have no checksum, and the others are intact. */
export type ChecksumVerdict = 'intact' | 'damaged' | 'unknown'

/** Checks what is read from the files of a log. */
export interface ReadCheck {
  /**
   * Verifies bytes read at this offset, and reports damage. Corrects `bytes` in place if a second read differs.
   * @throws the disk's error
   */
  verify(bytes: Buffer, offset: number): ChecksumVerdict
  /** Quickly checks bytes against their checksums, without rereading or reporting damage. False in case of doubt. */
  isIntact?(bytes: Buffer, offset: number): boolean
  /** Whether `verify` has found a record in this range to be damaged, although it may pass its own check. */
  isDamaged(from: number, end: number): boolean
}
