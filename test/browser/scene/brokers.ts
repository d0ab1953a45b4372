import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, type Ports } from '../../harness/free-ports.ts'
import { ServerProcess } from '../../harness/server-process.ts'
import { testFolder } from '../../harness/test-end.ts'
import { SlowRelay } from './slow-relay.ts'

export const ROOT = { accessKey: 'root', secretKey: 'shop-secret' } as const

type Settings = Readonly<Record<string, string>>

const SETTINGS: Settings = {
  brokerClusterName: 'shop',
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: ROOT.accessKey, password: ROOT.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify({ accessKey: 'inner', secretKey: 'inner-secret' }),
  haSecret: 'the secret of the brokers of the shop',
  grpcServerPort: '0',
  traceTopicEnable: 'true',
  enablePropertyFilter: 'true',
  // pending transactions stay pending
  transactionCheckMax: '10000',
  mappedFileSizeCommitLog: String(64 * 1024 * 1024),
  mappedFileSizeConsumeQueue: '60000',
  maxHashSlotNum: '100000',
  maxIndexNum: '1000000',
}

/** Ends a broker whose parent was killed, and so could not stop it. */
const ORPHAN_WATCH = `data:text/javascript,setInterval(() => process.ppid === ${process.pid} || process.exit(1), 1000).unref()`

export interface Addresses {
  readonly url: string
  readonly otherUrl: string
  readonly namesrv: string
  readonly slave: string
}

/** Three processes: broker-a with the NameServer, its slave, and broker-b. */
export class Brokers {
  readonly #settings: Settings
  readonly #processes: ServerProcess[] = []
  readonly #cleanups: (() => unknown)[] = []
  readonly #end = { after: (run: () => unknown): void => void this.#cleanups.push(run) }
  #relay: SlowRelay | undefined

  constructor(settings: Settings) {
    this.#settings = settings
  }

  async start(): Promise<Addresses> {
    const [a, b, slave] = [await freePorts(), await freePorts(), await freePorts()]
    const namesrv = `127.0.0.1:${a.namesrv}`
    this.#relay = new SlowRelay(a.ha)
    const haMasterAddress = `127.0.0.1:${await this.#relay.listen()}`
    await this.#run('start', a, { brokerName: 'broker-a', namesrvPort: String(a.namesrv) })
    const asSlave = { brokerRole: 'SLAVE', brokerId: '1', haMasterAddress }
    await Promise.all([
      this.#run('broker', b, { brokerName: 'broker-b', namesrvAddr: namesrv }),
      this.#run('broker', slave, { brokerName: 'broker-a', namesrvAddr: namesrv, ...asSlave }),
    ])
    return {
      url: `http://127.0.0.1:${a.http}`,
      otherUrl: `http://127.0.0.1:${b.http}`,
      namesrv,
      slave: `127.0.0.1:${slave.broker}`,
    }
  }

  /** From now on, the slave gets less than the shop sends. */
  slowDownSlave(): void {
    this.#relay?.slowDown()
  }

  speedUpSlave(): void {
    this.#relay?.speedUp()
  }

  /** Kills the processes, and deletes their stores. */
  async stop(): Promise<void> {
    this.#relay?.close()
    for (const broker of this.#processes) broker.signal('SIGKILL')
    await Promise.all(this.#processes.map(({ ended }) => ended))
    for (const run of this.#cleanups.splice(0)) await run()
  }

  async #run(command: 'start' | 'broker', ports: Ports, own: Settings): Promise<void> {
    const dir = testFolder(this.#end)
    const file = join(dir, 'broker.json')
    const places = { listenPort: ports.broker, httpPort: ports.http, storePathRootDir: join(dir, 'store') }
    writeFileSync(file, JSON.stringify({ ...SETTINGS, ...places, ...own, ...this.#settings }), {
      mode: 0o600,
    })
    const broker = new ServerProcess(this.#end, [command, '-c', file], {
      environment: { TERNMQ_RUN_DIR: dir },
      nodeArgs: ['--import', ORPHAN_WATCH],
    })
    this.#processes.push(broker)
    await broker.logged('ready')
  }
}
