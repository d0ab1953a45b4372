import { openFilesLimit } from '../../base/host/real/real-usage.ts'

/**
 * Files that no pool may use: those of Node.js, the key index, journals, timers, and connections for HTTP and
 * to other servers. This share of the limit, within these bounds.
 */
const REST_PART = 1 / 8
const [REST_MIN, REST_MAX] = [48, 512]

/** The store's largest share of the files for pools. Connections of clients get the others. */
const STORE_PART = 3 / 7

/** Share of the rest for connections to the HTTP server. */
const HTTP_PART = 1 / 4

/** Numbers of open files, from the settings. */
interface Wishes {
  readonly openFilesMax: number
  readonly connectionsMax: number
  readonly enableDLegerCommitLog: boolean
}

/** How many files each pool of a process may have open. */
interface FileShares {
  readonly storeFiles: number
  readonly connections: number
  readonly httpConnections: number
}

/** Divides the limit of open files, so that all pools together stay below it. */
export function fileSharesOf(wishes: Wishes, limit: number = openFilesLimit()): FileShares {
  const rest = Math.min(Math.max(Math.floor(limit * REST_PART), REST_MIN), REST_MAX)
  const storeFiles = Math.max(1, Math.min(wishes.openFilesMax, Math.floor((limit - rest) * STORE_PART)))
  // a follower passes each connection on to its leader
  const filesPerConnection = wishes.enableDLegerCommitLog ? 2 : 1
  const connections = Math.floor((limit - rest - storeFiles) / filesPerConnection)
  return {
    storeFiles,
    connections: Math.max(1, Math.min(wishes.connectionsMax, connections)),
    httpConnections: Math.floor(rest * HTTP_PART),
  }
}
