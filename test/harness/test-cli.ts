import { Readable } from 'node:stream'
import { Command } from 'commander'
import { addAdminCommands } from '#ternmq/admin/cli/commands.ts'
import type { CliEnvironment } from '#ternmq/admin/cli/environment.ts'
import { declaredWord } from '#ternmq/admin/cli/standard-verbs.ts'
import { calledWord } from '#ternmq/admin/cli/words.ts'
import { reachWith } from '#ternmq/admin/reach.ts'
import type { ModuleTools, Verb } from '#ternmq/admin/verb.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import type { Clock, Endpoint } from '#ternmq/base/host.ts'
import { connectAs } from '#ternmq/client/connect.ts'
import type { AdminRequest, ConnectOptions } from '#ternmq/client/index.ts'
import type { Module } from '#ternmq/modules/contract/module.ts'
import { rabbitmqClients } from '#ternmq/server/cli/rabbitmq-clients.ts'
import { storeTool } from '#ternmq/server/cli/store-commands.ts'
import { nouns, shortcuts } from '#ternmq/server/commands.ts'
import { DIALECTS } from '#ternmq/server/dialects.ts'
import { loadModuleTools, verbs } from '#ternmq/server/offers.ts'
import { FaultLog, type TestSystem } from './test-system.ts'

/** Output and exit code of a command. */
export interface CliRun {
  readonly out: string
  readonly error: string
  readonly exitCode: number
}

/** The command line with a system in this process, and with files in memory. */
export class TestCli {
  /** Standard input has the name `-`. */
  readonly files = new Map<string, string | Buffer>()
  /** Answer to questions. */
  typed = ''
  /** The last question of a command. */
  question = ''
  isTerminal = false
  /** False stands for a firewall before the ports that a command tests. */
  isReaching = true
  /** Stands for `TERNMQ_TLS`. */
  tls: ConnectOptions['tls']
  /** Columns of the terminal. */
  width = 80
  clock: Clock = new RealClock()
  /** The machine of the command. Default: this one. */
  host: ConnectOptions['host']
  /** Credentials of the user. */
  credentials: Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'securityToken'> | undefined
  /** Those for the source of an import. */
  sourceCredentials: TestCli['credentials']
  /** Interrupts the commands, like Ctrl+C. */
  interruption = new AbortController()
  /** Called before each request that a command builds itself. It may throw the server's refusal. */
  onRequest: ((request: AdminRequest, address?: string) => void) | undefined
  readonly #variables: Record<string, string>

  /** @param system not required for local commands */
  /** What a module outside of `src/` adds to the command line. */
  more: { nouns: Module['nouns']; verbs: readonly Verb[]; tools: readonly ModuleTools[] } | undefined

  constructor(system?: Pick<TestSystem, 'namesrv'>) {
    this.#variables = system ? { NAMESRV_ADDR: system.namesrv } : {}
  }

  async #reach(to: Endpoint, greeting?: Buffer): Promise<void> {
    if (!this.isReaching) throw new Error(`could not connect to ${to.host}:${to.port}`)
    await reachWith(realHost(new FaultLog()), this.interruption.signal)(to, greeting)
  }

  async run(...words: readonly string[]): Promise<CliRun> {
    const printed = { out: '', error: '' }
    let exitCode = 0
    const program = new Command('ternmq').exitOverride()
    const all = [...verbs, ...(this.more?.verbs ?? [])]
    const environment: CliEnvironment = {
      variables: { ...this.#variables, TERNMQ_ACCESS_KEY: this.credentials?.accessKey },
      configDir: '/config',
      dialects: DIALECTS,
      modules: async () => [...(await loadModuleTools()), ...(this.more?.tools ?? [])],
      commands: { nouns: { ...nouns, ...this.more?.nouns }, shortcuts, all: async () => all },
      clock: this.clock,
      log: new FaultLog(),
      isTerminal: this.isTerminal,
      isErrorTerminal: this.isTerminal,
      width: this.width,
      signal: this.interruption.signal,
      write: (text) => {
        printed.out += text
      },
      writeError: (text) => {
        printed.error += text
      },
      ask: async (question) => {
        this.question = question
        return this.typed
      },
      askSecret: async () => (this.isTerminal ? this.typed : undefined),
      listenForQuit: () => () => undefined,
      reach: (to, greeting) => this.#reach(to, greeting),
      readParts: (path) => Readable.from([Buffer.from(this.files.get(path) ?? raise(path))]),
      readFile: (path) => Buffer.from(this.files.get(path) ?? raise(path)),
      readFileIfThere: (path) => {
        const content = this.files.get(path)
        return content === undefined ? undefined : Buffer.from(content)
      },
      writeFile: (path, content) => {
        this.files.set(path, content)
      },
      rabbitmq: async () =>
        rabbitmqClients(realHost(new FaultLog()), this.interruption.signal, (side) => ({
          ...(this.tls && { tls: this.tls }),
          ...(side === 'source' ? this.sourceCredentials : this.credentials),
        })),
      storeTool: async () => storeTool(realHost(new FaultLog())),
      connect: async (namesrv, origin, side, login, other) => {
        const client = await connectAs(origin, {
          namesrv,
          ...(this.host && { host: this.host }),
          ...(this.tls && { tls: this.tls }),
          ...(login?.user && login.password && { accessKey: login.user, secretKey: login.password }),
          ...(other ?? (side ? this.sourceCredentials : this.credentials)),
        })
        const ask = client.admin.ask.bind(client.admin)
        client.admin.ask = async (address, request, options) => {
          this.onRequest?.(request, address)
          return ask(address, request, options)
        }
        const askNamesrv = client.admin.askNamesrv.bind(client.admin)
        client.admin.askNamesrv = async (request, options) => {
          this.onRequest?.(request)
          return askNamesrv(request, options)
        }
        return client
      },
    }
    // as the program does, because adding all verbs takes longer than most commands
    const word = declaredWord(calledWord(words))
    const called = word === 'completion' ? all : all.filter(({ name, noun }) => (noun || name) === word)
    addAdminCommands(program, environment, called, (code) => {
      exitCode = code
    })
    await program.parseAsync([...words], { from: 'user' })
    return { ...printed, exitCode }
  }

  /**
   * Runs with `--json`.
   * @throws Error when the command fails
   */
  async json<Answer>(...words: readonly string[]): Promise<Answer> {
    const { out, error, exitCode } = await this.run(...words, '--json')
    if (exitCode !== 0) throw new Error(`ternmq ${words.join(' ')}: ${error}${out}`)
    return JSON.parse(out)
  }

  /** Like `json`, for a command that prints its rows also when they show a failure. */
  async rows<Row>(...words: readonly string[]): Promise<Row[]> {
    const { out, error } = await this.run(...words, '--json')
    if (out === '') throw new Error(`ternmq ${words.join(' ')}: ${error}`)
    return JSON.parse(out)
  }
}

function raise(path: string): never {
  throw Object.assign(new Error(`ENOENT: ${path}`), { code: 'ENOENT' })
}
