import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import {
  type LockOwner,
  lockTextOf,
  noteIn,
  noteTextOf,
  type OwnerNote,
  ownerId,
  ownerIn,
} from '../../base/host/lock/lock-owner.ts'
import type { LockWorld } from '../../base/host/lock/lock-world.ts'
import { clientVariables } from '../config/client-variables.ts'
import { homeDir } from '../config/home-dir.ts'

export type ServerPart = 'broker' | 'namesrv'

/** What a process runs. */
export interface ServerRole {
  readonly parts: readonly string[]
  /** For people: `broker-a in /var/lib/ternmq`. */
  readonly about: string
}

/** A process of this user that has left a record, and has not ended. */
export interface RecordedServer extends ServerRole {
  readonly owner: LockOwner
  /** Whether its process id certainly belongs to it. Otherwise it must not be signalled. */
  readonly isCertain: boolean
}

const RECORD_END = '.server'

/** Records are not kept in a temporary folder, because the system empties that while servers run. */
export function recordsDirOf(variables: NodeJS.ProcessEnv): string {
  return variables[clientVariables.runDir] || join(homeDir(), '.local', 'state', 'ternmq')
}

/**
 * The running servers of a user, for `ternmq mqshutdown`. Each has a file with three lines: its process
 * and its note as in the lock of a store, and its role. A socket beside it shows that the process still runs.
 */
export class ServerRecords {
  readonly #world: LockWorld
  readonly #dir: string

  constructor(world: LockWorld, dir: string) {
    this.#world = world
    this.#dir = dir
  }

  /**
   * Records this process.
   * @returns a function that removes the record
   * @throws the system's error
   */
  add({ about, parts }: ServerRole): () => void {
    const world = this.#world
    const path = join(this.#dir, ownerId(world.self))
    world.makeDirSync(this.#dir)
    const note = { ...world.note, hasSocket: world.listen(socketOf(path)) !== undefined }
    const role = `${parts.join(',')} ${about.replace(/\p{Cc}/gu, '?')}\n`
    world.writeSync(path + RECORD_END, lockTextOf(world.self) + noteTextOf(note, 0) + role)
    return () => this.#remove(path)
  }

  /**
   * Lists the servers of this machine or container, and removes the records of those that were killed.
   * @throws the system's error
   */
  async running(): Promise<RecordedServer[]> {
    const isThere = this.#world.modifiedMs(this.#dir) !== undefined
    const names = isThere ? this.#world.listSync(this.#dir).filter((name) => name.endsWith(RECORD_END)) : []
    const servers: RecordedServer[] = []
    for (const name of names.sort()) {
      const server = await this.#read(join(this.#dir, name.slice(0, -RECORD_END.length)))
      if (server) servers.push(server)
    }
    return servers
  }

  async #read(path: string): Promise<RecordedServer | undefined> {
    const world = this.#world
    const text = isOwnFile(path + RECORD_END) ? world.readSync(path + RECORD_END) : undefined
    const [ownerLine, noteLine, roleLine = ''] = text?.split('\n') ?? []
    const [owner, note] = [ownerIn(`${ownerLine}\n`), noteIn(noteLine)]
    if (!owner || !note || !this.#isNear(note)) return undefined
    const state = await world.stateOf(owner, note, socketOf(path))
    if (state === 'ended' || !world.isProcess(owner)) {
      this.#remove(path)
      return undefined
    }
    const [parts = '', about = ''] = roleLine.split(/ (.*)/s, 2)
    // with a boot id, `isProcess` has compared the start time too
    return { owner, parts: parts.split(','), about, isCertain: state === 'running' || owner.boot !== '' }
  }

  /** Other machines and containers can share a home folder. Their process ids mean nothing here. */
  #isNear({ host, pidNamespace }: OwnerNote): boolean {
    return host === this.#world.note.host && pidNamespace === this.#world.note.pidNamespace
  }

  #remove(path: string): void {
    this.#world.removeSync(path + RECORD_END)
    this.#world.removeSync(socketOf(path))
  }
}

function socketOf(path: string): string {
  return `${path}.socket`
}

/** A record of another user could name any process. */
function isOwnFile(path: string): boolean {
  const stat = lstatSync(path, { throwIfNoEntry: false })
  return stat?.isFile() === true && stat.uid === (process.getuid?.() ?? stat.uid)
}
