import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { errnoOf } from '../../errors.ts'
import { retryInUse } from './in-use.ts'

/** Content of a small file. Undefined if it does not exist. */
export function readText(path: string): string | undefined {
  try {
    return fs.readFileSync(path, 'utf8')
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined
    throw error
  }
}

/**
 * Replaces a file by one with a new text, if it still contains `before`. Name and content appear in
 * one step, because Node.js has no `flock`.
 * @returns whether it was replaced; false if another process was faster
 */
export function swapText(path: string, before: string | undefined, text: string): boolean {
  if (readText(path) !== before) return false
  if (before !== undefined && !clearText(path, before)) return false
  const aside = asideNameOf(path)
  try {
    fs.writeFileSync(aside, text)
    return linkIfFree(aside, path)
  } finally {
    retryInUse(() => fs.rmSync(aside, { force: true }))
  }
}

/**
 * Removes the file if it still contains this text.
 * @returns whether it was removed
 */
export function clearText(path: string, text: string): boolean {
  const aside = asideNameOf(path)
  try {
    retryInUse(() => fs.renameSync(path, aside))
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return false
    throw error
  }
  const isSame = readText(aside) === text
  if (!isSame) linkIfFree(aside, path)
  retryInUse(() => fs.unlinkSync(aside))
  return isSame
}

function asideNameOf(path: string): string {
  return `${path}.${process.pid}-${randomBytes(4).toString('hex')}`
}

/** Creates a hard link. @returns false if `to` exists */
function linkIfFree(from: string, to: string): boolean {
  try {
    fs.linkSync(from, to)
    return true
  } catch (error) {
    if (errnoOf(error) === 'EEXIST') return false
    // file systems without hard links return different errors (EPERM, ENOTSUP, ENOSYS, EISDIR);
    // after a real failure the copy fails too
    return copyIfFree(from, to)
  }
}

/** Fallback without hard links: copies unless `to` exists. The new file is briefly visible without content. */
function copyIfFree(from: string, to: string): boolean {
  try {
    fs.copyFileSync(from, to, fs.constants.COPYFILE_EXCL)
    return true
  } catch (error) {
    if (errnoOf(error) === 'EEXIST') return false
    throw error
  }
}
