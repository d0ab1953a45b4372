/** Bytes of the log with one checksum: a page of the kernel, so that a check reads no more from the device. */
export const CHECKED_BYTES = 4096

/** The reason for a record that `ReadCheck.isDamaged` rejects. */
export const WRONG_CHECKSUM = 'it does not match the checksum of the log'

/** `unknown`: some of the bytes have no checksum, and the others are intact. */
export type Verdict = 'intact' | 'damaged' | 'unknown'

/** Checks what is read from the files of a log. */
export interface ReadCheck {
  /**
   * Checks bytes that were read at this offset, and reports damage. Replaces them if a second read returns others.
   * @throws the disk's error
   */
  verify(bytes: Buffer, offset: number): Verdict
  /** Like `verify`, but it neither examines nor reports damage. False in case of doubt. */
  isIntact?(bytes: Buffer, offset: number): boolean
  /** Whether `verify` has found a record in this range to be damaged, although it may pass its own check. */
  isDamaged(from: number, end: number): boolean
}
