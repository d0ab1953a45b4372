import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import type { LockEnvironment } from '../../base/host/lock/lock-environment.ts'
import {
  heartbeatTextOf,
  type LockOwner,
  lockTextOf,
  type OwnerInfo,
  ownerId,
  parseLockOwner,
  parseOwnerInfo,
} from '../../base/host/lock/lock-owner.ts'
import { clientVariables } from '../config/client-variables.ts'
import { homeDir } from '../config/home-dir.ts'

export type ServerPart = 'broker' | 'namesrv'

/** Which servers a process runs: a broker, a NameServer, or both. */
export interface ServerRole {
  readonly parts: readonly string[]
  /** A human-readable description, such as `broker-a in /var/lib/ternmq`. */
  readonly about: string
}

/** A running server process of this user, found through its record file. */
export interface RecordedServer extends ServerRole {
  readonly owner: LockOwner
  /** Whether the pid certainly still belongs to this server. If not, the process must not be signalled. */
  readonly isCertain: boolean
}

const RECORD_SUFFIX = '.server'

/** Returns the folder with a file per running server. Not a temporary one, which the system may empty meanwhile. */
export function recordsDirOf(variables: NodeJS.ProcessEnv): string {
  return variables[clientVariables.runDir] || join(homeDir(), '.local', 'state', 'ternmq')
}

/**
 * Records a user's running servers, for `ternmq mqshutdown`. Each has a file that identifies its process, as a store
 * lock does, and names its role. A socket beside the file shows that the process still runs.
 */
export class ServerRecords {
  readonly #environment: LockEnvironment
  readonly #dir: string

  constructor(world: LockEnvironment, dir: string) {
    this.#environment = world
    this.#dir = dir
  }

  /**
   * Writes the record file for this process.
   * @returns a function that removes the record
   * @throws the system's error
   */
  add({ about, parts }: ServerRole): () => void {
    const world = this.#environment
    const path = join(this.#dir, ownerId(world.self))
    world.makeDirSync(this.#dir)
    const note = { ...world.note, hasSocket: world.listen(socketOf(path)) !== undefined }
    const role = `${parts.join(',')} ${about.replace(/\p{Cc}/gu, '?')}\n`
    world.writeSync(path + RECORD_SUFFIX, lockTextOf(world.self) + heartbeatTextOf(note, 0) + role)
    return () => this.#remove(path)
  }

  /**
   * Lists the servers of this machine or container, and removes the records of those that were killed.
   * @throws the system's error
   */
  async running(): Promise<RecordedServer[]> {
    const isThere = this.#environment.modifiedMs(this.#dir) !== undefined
    const names = isThere
      ? this.#environment.listSync(this.#dir).filter((name) => name.endsWith(RECORD_SUFFIX))
      : []
    const servers: RecordedServer[] = []
    for (const name of names.sort()) {
      const server = await this.#read(join(this.#dir, name.slice(0, -RECORD_SUFFIX.length)))
      if (server) servers.push(server)
    }
    return servers
  }

  async #read(path: string): Promise<RecordedServer | undefined> {
    const world = this.#environment
    const text = isOwnFile(path + RECORD_SUFFIX) ? world.readSync(path + RECORD_SUFFIX) : undefined
    const [ownerLine, noteLine, roleLine = ''] = text?.split('\n') ?? []
    const [owner, note] = [parseLockOwner(`${ownerLine}\n`), parseOwnerInfo(noteLine)]
    if (!owner || !note || !this.#isSamePidNamespace(note)) return undefined
    const state = await world.stateOf(owner, note, socketOf(path))
    if (state === 'ended' || !world.isRunningLocally(owner)) {
      this.#remove(path)
      return undefined
    }
    const [parts = '', about = ''] = roleLine.split(/ (.*)/s, 2)
    // A record with a boot id is certain, because the process start time was compared too, which rules out pid reuse.
    return { owner, parts: parts.split(','), about, isCertain: state === 'running' || owner.boot !== '' }
  }

  /** Whether a record is from this host and pid namespace. Others can share the home folder, but not the pids. */
  #isSamePidNamespace({ host, pidNamespace }: OwnerInfo): boolean {
    return host === this.#environment.note.host && pidNamespace === this.#environment.note.pidNamespace
  }

  #remove(path: string): void {
    this.#environment.removeSync(path + RECORD_SUFFIX)
    this.#environment.removeSync(socketOf(path))
  }
}

function socketOf(path: string): string {
  return `${path}.socket`
}

/** Whether a record file belongs to this user. Another user's file could name any process. */
function isOwnFile(path: string): boolean {
  const stat = lstatSync(path, { throwIfNoEntry: false })
  return stat?.isFile() === true && stat.uid === (process.getuid?.() ?? stat.uid)
}
