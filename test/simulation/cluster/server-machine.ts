import { messageOf } from '#ternmq/base/errors.ts'
// a server loads it on demand, which would take real time
import '#ternmq/cluster/raft/running-member.ts'
import { FIRST_LEVEL } from '#ternmq/protocol/model/group-features.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { writeStoreFormat } from '#ternmq/store/store-format.ts'
import { STORE } from '../declared-files.ts'
import { type Crash, Machine, type World } from '../machine/machine.ts'
import { flags } from './server-flags.ts'

const PROCESS_ID = 1

/** Time after which a supervisor restarts a server that has ended. */
const RESTART_MS = 1000

interface ServerOptions {
  readonly part: 'namesrv' | 'broker' | 'both'
  readonly flags: Readonly<Record<string, string>>
  readonly capacityBytes: number
  readonly onStart?: (aheadMs: number) => void
  readonly onServing?: () => void
}

/** A machine that runs a NameServer or a broker, and restarts it whenever it has ended. */
export class ServerMachine extends Machine {
  /** Undefined while the server is not ready. */
  system: System | undefined
  #flags: Readonly<Record<string, string>>
  readonly #part: ServerOptions['part']
  readonly #world: World
  readonly #onStart: (aheadMs: number) => void
  readonly #onServing: () => void

  /**
   * @param options `onStart` is called at each start with the offset of the wall clock, `onServing`
   *   when the server is ready
   */
  constructor(world: World, address: string, options: ServerOptions) {
    super(world, address, options.capacityBytes)
    this.#world = world
    this.#part = options.part
    this.#onStart = options.onStart ?? (() => undefined)
    this.#onServing = options.onServing ?? (() => undefined)
    this.#flags = { bindAddress: address, ...options.flags }
    if (world.isOld && options.part !== 'namesrv') {
      this.disk.mkdirSync(`${STORE}ternmq`)
      for (const dir of ['/', STORE]) this.disk.syncDirSync(dir)
      writeStoreFormat(this.disk, flags.storePathRootDir, FIRST_LEVEL)
    }
  }

  /** Starts the server, and tries again until it is ready or the process is killed. */
  start(): void {
    const { process } = this
    this.#onStart(this.clock.aheadMs)
    this.#start().then(
      (system) => {
        if (process.isDead) return
        this.system = system
        this.#onServing()
      },
      (error) => {
        if (process.isDead) return
        this.#world.log.error({ error: messageOf(error) }, 'start failed')
        this.renew()
        this.#startLater()
      },
    )
  }

  /** Kills the process. The next one starts a second later. */
  crash(how: Crash): void {
    this.system = undefined
    this.crashAs(how)
    this.#startLater()
  }

  /** Changes the settings from the next start on. */
  configure(flags: Readonly<Record<string, string>>): void {
    this.#flags = { ...this.#flags, ...flags }
  }

  /** Kills the process, and starts the next one with an empty disk. */
  loseDisk(): void {
    this.system = undefined
    this.replaceDisk()
    this.#startLater()
  }

  /** Kills the process. Only `start` starts another one. */
  retire(): void {
    this.system = undefined
    this.crashAs('kill')
  }

  /** Stops the server cleanly, then starts it again. It may crash meanwhile. */
  async restart(): Promise<void> {
    const { system, process } = this
    this.system = undefined
    try {
      await system?.close()
    } catch (error) {
      if (!process.isDead) throw error
    }
    if (process.isDead) return
    this.renew()
    this.#startLater()
  }

  #startLater(): void {
    this.clock.after(RESTART_MS, () => this.start())
  }

  loadConfig(): ReturnType<typeof loadConfig> {
    return loadConfig(this.host, {
      flags: this.#flags,
      file: undefined,
      isInsecureOpen: true,
      environment: {},
    })
  }

  async #start(): Promise<System> {
    const { host } = this
    const config = await this.loadConfig()
    const system = new System({
      host,
      config,
      processId: PROCESS_ID,
      hasNamesrv: this.#part !== 'broker',
      hasBroker: this.#part !== 'namesrv',
    })
    await system.start()
    return system
  }
}
