import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export function sha256Of(bytes) {
  return createHash('sha256').update(bytes).digest('hex')
}

/** Writes SHA256SUMS for these files of a folder, in the format of `sha256sum`. */
export function writeChecksums(folder, names) {
  const lines = names.toSorted().map((name) => `${sha256Of(readFileSync(join(folder, name)))}  ${name}\n`)
  writeFileSync(join(folder, 'SHA256SUMS'), lines.join(''))
}
