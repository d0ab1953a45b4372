import type { Disk } from '../../base/host.ts'

/**
 * Returns the size of the files of a sequence: the configured size, unless existing files have
 * another. A crash or power loss can leave a new file shorter than the others.
 * @param names names of all files, ascending: offsets of their first bytes
 * @param entryBytes size of an entry; a file holds whole entries only
 */
export function sizeOfFiles(
  disk: Disk,
  dir: string,
  names: readonly string[],
  rule: { readonly setBytes: number; readonly entryBytes: number },
): number {
  const { setBytes, entryBytes } = rule
  const [first, second] = names
  if (first === undefined) return setBytes
  const sizeBytes = disk.statSync(`${dir}/${first}`)?.sizeBytes ?? 0
  const distance = Number(second ?? first) - Number(first)
  // The file is also too short if it has the configured size, but the file names are further apart than that.
  const isShort = sizeBytes < setBytes || (sizeBytes === setBytes && distance > setBytes)
  const found = isShort && second !== undefined ? distance : sizeBytes
  const fitsName = (second === undefined ? Number(first) : found) % setBytes === 0
  return (isShort && fitsName) || found <= 0 || found % entryBytes !== 0 ? setBytes : found
}
