import fs from 'node:fs'
import { dirname } from 'node:path'
import { errnoOf } from '../../errors.ts'

/**
 * Creates a directory and its parents. The Node.js option `recursive` never returns if the
 * system refuses a name in an existing directory, as in `/proc`, and reports ENOENT for a read-only
 * disk.
 * @returns whether it was missing
 * @throws the system's error
 */
export function makeDirs(path: string): boolean {
  try {
    return makeDir(path)
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT' || dirname(path) === path) throw error
  }
  makeDirs(dirname(path))
  return makeDir(path)
}

/** Creates one directory. @returns false if it exists */
function makeDir(path: string): boolean {
  try {
    fs.mkdirSync(path)
    return true
  } catch (error) {
    if (fs.statSync(path, { throwIfNoEntry: false })?.isDirectory()) return false
    throw error
  }
}
