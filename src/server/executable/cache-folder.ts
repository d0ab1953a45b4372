import { lstatSync, mkdirSync, realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import { messageOf } from '../../base/errors.ts'
import { clientVariables } from '../config/client-variables.ts'
import { homeDir } from '../config/home-dir.ts'

const WRITABLE_BY_OTHERS = 0o022

/** The sticky bit: in such a folder, like /tmp, only an entry's owner can rename or remove it. */
const STICKY = 0o1000

/** Returns the candidate folders for unpacking the single executable, best first. */
export function cacheFolderCandidates(variables: NodeJS.ProcessEnv): string[] {
  const chosen = variables[clientVariables.cacheDir]
  if (chosen) return [chosen]
  const user = process.geteuid?.()
  // Windows has no file modes to check, and only the local app data folder is certainly private.
  if (user === undefined)
    return [join(variables.LOCALAPPDATA || join(homeDir(), 'AppData', 'Local'), 'ternmq')]
  const { XDG_CACHE_HOME = '' } = variables
  const caches = isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(homeDir(), '.cache')
  return [join(caches, 'ternmq'), join(tmpdir(), `ternmq-cache-${user}`)]
}

/**
 * Calls `fill` with the subfolder `name` of each private candidate folder, until one call succeeds.
 * @returns the filled folder
 * @throws Error with the reason why each candidate failed
 */
export function fillFirstUsableFolder(
  places: readonly string[],
  name: string,
  fill: (folder: string) => void,
): string {
  const reasons: string[] = []
  for (const place of places)
    try {
      const folder = ensurePrivateFolder(join(ensurePrivateFolder(place), name))
      fill(folder)
      return folder
    } catch (error) {
      reasons.push(messageOf(error))
    }
  throw new Error(
    `cannot unpack the program: ${reasons.join('; ')}. Set ${clientVariables.cacheDir} to a folder that only this user can write`,
  )
}

/**
 * Creates a folder if it is missing, and checks that it is private.
 * @returns its real path, because the owner of a symlink could redirect it later
 * @throws Error if another non-root user could change its content, or replace it or a parent folder
 */
function ensurePrivateFolder(path: string): string {
  mkdirSync(path, { recursive: true, mode: 0o700 })
  const folder = realpathSync.native(path)
  const user = process.geteuid?.()
  if (user === undefined) return folder
  for (let each = folder, below = ''; each !== below; below = each, each = dirname(each)) {
    const { mode, uid } = lstatSync(each)
    if (uid !== user && uid !== 0) throw new Error(`${each} belongs to another user`)
    if (mode & WRITABLE_BY_OTHERS && (each === folder || !(mode & STICKY)))
      throw new Error(`other users can write to ${each}`)
  }
  return folder
}
