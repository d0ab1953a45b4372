import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, type Ports } from '../../test/harness/free-ports.ts'
import { pause } from '../peer/interruption.ts'
import { type Properties, writeProperties } from '../peer/properties.ts'
import { raftMembers } from '../peer/raft-members.ts'
import { type ServerCommand, ServerProcesses } from '../peer/server-processes.ts'
import { program } from '../peer/ternmq.ts'
import { ACCOUNT, connectTo, REQUEST_MS_MAX } from './bench-client.ts'
import { IS_PROFILED, PROBE_SIGNAL, RECORD_FILE, type TurnRecord } from './turn-record.ts'

/** One broker with its NameServer in one process, the same with a slave, or a Raft group of three. */
export const SETUPS = ['single', 'slave', 'raft'] as const

/** Options of `ProbedBrokers`. */
export interface ProbedOptions {
  readonly setup: (typeof SETUPS)[number]
  readonly storeParent: string
  /** Size of the accounts file. With 0, the brokers check no signatures. */
  readonly accounts: number
  readonly isProfiled: boolean
  /** Whether the log has default settings. Default: its files are small and expire at once. */
  readonly keepsMessages?: boolean
}

interface Broker {
  readonly listenPort: number
  readonly httpPort: number
  readonly name: string
  readonly command: ServerCommand
}

/** Small files that expire at once, so that retention has work. */
const EXPIRING: Properties = { mappedFileSizeCommitLog: 16 * 1024 * 1024, fileReservedTime: 0 }

const SETTINGS: Properties = {
  brokerName: 'broker-a',
  enablePropertyFilter: true,
  haSecret: 'secret-of-the-bench',
}

/** Longer than two elections take. */
const SETTLING_MS = 3000

/** Running brokers, each with the probe in its process. */
export class ProbedBrokers {
  readonly #options: ProbedOptions
  readonly #processes: ServerProcesses
  readonly #brokers: Broker[] = []
  #namesrvPort = 0
  #master: Broker | undefined

  constructor(options: ProbedOptions) {
    this.#options = options
    this.#processes = new ServerProcesses(options.storeParent, 'turns')
  }

  /** The broker that accepted messages after the start. */
  get master(): Broker {
    if (!this.#master) throw new Error('the brokers are not started')
    return this.#master
  }

  get namesrvPort(): number {
    return this.#namesrvPort
  }

  /** A port that accepts messages. In a Raft group it is that of a follower, which passes them on. */
  get clientPort(): number {
    const follower = this.#options.setup === 'raft' && this.#brokers.find((each) => each !== this.master)
    return (follower || this.master).listenPort
  }

  /** The port for gRPC of the broker with this port. */
  grpcPortOf(port: number): Promise<number> {
    const { name } = this.#brokers.find(({ listenPort }) => listenPort === port) ?? this.master
    return this.#until('the port for gRPC', async () => {
      const line = this.logLines(/"grpcEndpoints"/).find((each) => each.startsWith(`${name}: `))
      return Number(/"grpcEndpoints":"[^"]*:(\d+)"/.exec(line ?? '')?.[1])
    })
  }

  /** The process of each broker. */
  get pids(): number[] {
    return this.#brokers.flatMap(({ name }) => this.#processes.pids(name).slice(0, 1))
  }

  async start(): Promise<void> {
    const { setup } = this.#options
    const ports = await freePorts()
    const { namesrv: namesrvPort, http: httpPort } = ports
    const namesrvAddr = `127.0.0.1:${namesrvPort}`
    this.#namesrvPort = namesrvPort
    this.#writeAccounts(0)
    if (setup === 'raft') {
      const argv = [...program, 'namesrv', '--namesrv-port', `${namesrvPort}`, '--http-port', `${httpPort}`]
      this.#processes.start({ name: 'namesrv', argv, port: namesrvPort })
      for (const member of await raftMembers())
        this.#start(member.name, 'broker', member.ports, { ...member.settings, namesrvAddr, raftLingerMs: 0 })
    } else this.#start('broker', 'start', ports, { namesrvPort })
    if (setup === 'slave')
      this.#start('slave', 'broker', await freePorts(), { namesrvAddr, brokerRole: 'SLAVE', brokerId: 1 })
    await this.#processes.awaitPort({ name: 'namesrv', argv: [], port: namesrvPort }, REQUEST_MS_MAX)
    for (const { command } of this.#brokers) await this.#processes.awaitPort(command, REQUEST_MS_MAX)
    this.#master = await this.#until('a route', async () => (await this.routedMaster()) ?? false)
  }

  /** The master according to the NameServer. */
  async routedMaster(): Promise<Broker | undefined> {
    const namesrv = await connectTo(this.#namesrvPort)
    const port = await namesrv.routePort(undefined, REQUEST_MS_MAX).finally(() => namesrv.close())
    return this.#brokers.find(({ listenPort }) => listenPort === port)
  }

  /** Starts one more slave, measures it from its start on, and waits until it has all tables. */
  async addSlave(): Promise<void> {
    const name = 'new-slave'
    const settings = { namesrvAddr: `127.0.0.1:${this.#namesrvPort}`, brokerRole: 'SLAVE', brokerId: 2 }
    this.#start(name, 'broker', await freePorts(), settings)
    const { command } = this.#brokers.at(-1) as Broker
    await this.#processes.awaitPort(command, REQUEST_MS_MAX)
    for (const pid of this.#processes.pids(name).slice(0, 1)) process.kill(pid, PROBE_SIGNAL)
    const file = join(this.#processes.dir, name, 'config', 'consumerOffset.json')
    await this.#until('the tables of the new slave', async () => existsSync(file))
  }

  /**
   * Suspends the leader until another one serves, and waits until it has opened its store again.
   * @returns how many members have become the leader meanwhile
   */
  async replaceLeader(): Promise<number> {
    const countOf = (pattern: RegExp): number => this.logLines(pattern).length
    const untilMore = (pattern: RegExp, count: number) =>
      this.#until(pattern.source, async () => countOf(pattern) > count)
    const [leads, opens] = [/this member is the leader/, /store opened/]
    const leaders = countOf(leads)
    this.#processes.freeze(this.master.name)
    await untilMore(leads, leaders)
    await pause(SETTLING_MS)
    const openings = countOf(opens)
    this.#processes.thaw()
    await untilMore(opens, openings)
    await this.#until('the tables of the former leader', async () => {
      const page = await fetch(`http://127.0.0.1:${this.master.httpPort}/metrics`)
      return /^ternmq_raft_term/m.test(await page.text())
    })
    await pause(SETTLING_MS)
    return countOf(leads) - leaders
  }

  /** Gives one account another secret, and tells the brokers. */
  changeAccounts(version: number): void {
    this.#writeAccounts(version)
    this.#signal('SIGHUP')
  }

  /** When the master has last written a file of its tables. */
  writtenMs(fileName: string): number {
    const path = join(this.#processes.dir, this.master.name, 'config', fileName)
    return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
  }

  /** Lines of the brokers' logs that match. */
  logLines(pattern: RegExp): string[] {
    return this.#brokers.flatMap(({ name }) =>
      readFileSync(join(this.#processes.dir, `${name}.log`), 'utf8')
        .split('\n')
        .filter((line) => pattern.test(line))
        .map((line) => `${name}: ${line}`),
    )
  }

  beginRecords(): void {
    this.#signal(PROBE_SIGNAL)
  }

  /** @returns the turns since `beginRecords`, by the name of the broker */
  async endRecords(): Promise<Map<string, TurnRecord>> {
    this.#signal(PROBE_SIGNAL)
    const records = new Map<string, TurnRecord>()
    for (const { name } of this.#brokers) {
      const file = this.#recordFile(name)
      await this.#until(`the turns of ${name}`, async () => existsSync(file))
      records.set(name, JSON.parse(readFileSync(file, 'utf8')))
    }
    await this.#processes.end('SIGKILL')
    return records
  }

  #start(name: string, verb: string, ports: Ports, settings: Properties): void {
    const { dir } = this.#processes
    const { broker: listenPort, http: httpPort } = ports
    const file = join(dir, `${name}.conf`)
    const security = this.#options.accounts > 0 && {
      aclEnable: true,
      plainAclFile: this.#accountsFile,
      innerClientAuthenticationCredentials: JSON.stringify({ ...ACCOUNT, accessKey: 'bench-broker' }),
    }
    writeProperties(file, {
      ...SETTINGS,
      ...(!this.#options.keepsMessages && EXPIRING),
      ...security,
      ...settings,
      listenPort,
      httpPort,
      grpcServerPort: 0,
      storePathRootDir: join(dir, name),
    })
    const [node = '', ...main] = program
    const argv = [node, '--import', new URL('probe.js', import.meta.url).href, ...main, verb, '-c', file]
    const env = {
      [RECORD_FILE]: this.#recordFile(name),
      [IS_PROFILED]: this.#options.isProfiled ? 'yes' : '',
    }
    const command = { name, argv, env, port: listenPort }
    this.#processes.start({ ...command, isInSession: true })
    this.#brokers.push({ listenPort, httpPort, name, command })
  }

  #writeAccounts(version: number): void {
    const lines = [
      'accounts:',
      `  - accessKey: ${ACCOUNT.accessKey}`,
      `    secretKey: ${ACCOUNT.secretKey}`,
      '    admin: true',
    ]
    for (let index = 1; index < this.#options.accounts; index++) {
      lines.push(
        `  - accessKey: service-${index}`,
        `    secretKey: secret-${index}-${index === 1 ? version : 0}`,
      )
      lines.push('    defaultTopicPerm: DENY', '    defaultGroupPerm: SUB')
      lines.push('    topicPerms:', `      - orders-created-${index}=PUB|SUB`)
    }
    writeFileSync(`${this.#accountsFile}.new`, `${lines.join('\n')}\n`, { mode: 0o600 })
    renameSync(`${this.#accountsFile}.new`, this.#accountsFile)
  }

  get #accountsFile(): string {
    return join(this.#processes.dir, 'plain_acl.yml')
  }

  #recordFile(name: string): string {
    return join(this.#processes.dir, `${name}.turns.json`)
  }

  #signal(signal: NodeJS.Signals): void {
    this.#processes.check()
    for (const pid of this.pids) process.kill(pid, signal)
  }

  #until<Value>(what: string, attempt: () => Promise<Value | false>): Promise<Value> {
    return this.#processes.poll<Value>(attempt, { what, withinMs: REQUEST_MS_MAX, everyMs: 100 })
  }
}
