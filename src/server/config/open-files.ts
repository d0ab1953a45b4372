import { openFilesLimit } from '../../base/host/real/real-usage.ts'

/**
 * The fraction of the open file limit reserved for Node.js, the key index, journals, timers, and HTTP and
 * server-to-server connections. The next line bounds the count.
 */
const RESERVED_FRACTION = 1 / 8
const [REST_MIN, REST_MAX] = [48, 512]

/** The store's largest fraction of the unreserved file descriptors. Client connections get the rest. */
const STORE_FRACTION = 3 / 7

/** The fraction of the reserved file descriptors that HTTP connections may use. */
const HTTP_FRACTION = 1 / 4

/** The settings that affect how many file descriptors a process needs. */
interface FileLimitSettings {
  readonly openFilesMax: number
  readonly connectionsMax: number
  readonly enableDLegerCommitLog: boolean
}

/** How many file descriptors the store, client connections and HTTP connections may each use. */
interface DescriptorBudget {
  readonly storeFiles: number
  readonly connections: number
  readonly httpConnections: number
}

/** Divides the process's open file limit among the store, client connections and HTTP connections. */
export function descriptorBudgetOf(
  wishes: FileLimitSettings,
  limit: number = openFilesLimit(),
): DescriptorBudget {
  const rest = Math.min(Math.max(Math.floor(limit * RESERVED_FRACTION), REST_MIN), REST_MAX)
  const storeFiles = Math.max(1, Math.min(wishes.openFilesMax, Math.floor((limit - rest) * STORE_FRACTION)))
  // A Raft follower proxies each connection to its leader, which takes a second socket.
  const filesPerConnection = wishes.enableDLegerCommitLog ? 2 : 1
  const connections = Math.floor((limit - rest - storeFiles) / filesPerConnection)
  return {
    storeFiles,
    connections: Math.max(1, Math.min(wishes.connectionsMax, connections)),
    httpConnections: Math.floor(rest * HTTP_FRACTION),
  }
}
