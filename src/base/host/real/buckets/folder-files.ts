import fs from 'node:fs/promises'
import { join } from 'node:path'
import type { ByteRange } from '../../../bucket.ts'
import { errnoOf, messageOf } from '../../../errors.ts'

const READ_BYTES_MAX = 4 << 20

/** Undefined if the call fails with one of the codes. */
export async function ignoringErrno<Result>(
  call: Promise<Result>,
  ...codes: string[]
): Promise<Result | undefined> {
  try {
    return await call
  } catch (error) {
    if (codes.includes(errnoOf(error) ?? '')) return undefined
    throw error
  }
}

export async function readPart(
  path: string,
  range: ByteRange | undefined,
  progress: () => void,
): Promise<Buffer> {
  const file = await fs.open(path, 'r')
  try {
    const { at, bytes } = range ?? { at: 0, bytes: Number.POSITIVE_INFINITY }
    const rest = bytes > READ_BYTES_MAX ? Math.max((await file.stat()).size - at, 0) : bytes
    const content = Buffer.allocUnsafeSlow(Math.min(bytes, rest))
    let filled = 0
    while (filled < content.length) {
      if (filled > 0) progress()
      const length = Math.min(content.length - filled, READ_BYTES_MAX)
      const { bytesRead } = await file.read(content, filled, length, at + filled)
      if (bytesRead === 0) break
      filled += bytesRead
    }
    return content.subarray(0, filled)
  } finally {
    await file.close()
  }
}

/** Syncs a folder, except on Windows and on network file systems that do not support it. */
export async function syncFolder(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const folder = await fs.open(path, 'r')
  await ignoringErrno(folder.sync(), 'EINVAL', 'ENOTSUP').finally(() => folder.close())
}

/** Durably creates nested folders, but never their root. */
export async function makeFolders(root: string, names: readonly string[]): Promise<void> {
  let parent = root
  for (const name of names) {
    await ignoringErrno(fs.mkdir(join(parent, name), 0o700), 'EEXIST')
    await syncFolder(parent)
    parent = join(parent, name)
  }
}

/** Returns the text of a file error without the path, which differs between attempts. */
export function fileProblemOf(error: unknown): string {
  const text = errnoOf(error) ? messageOf(error).replace(/ '.*$/s, '') : messageOf(error)
  return errnoOf(error) === 'EACCES' ? `${text}. The user of this process must own the folder` : text
}
