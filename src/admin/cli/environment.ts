import type { Clock, Endpoint, Logger } from '../../base/host.ts'
import type { ToolOrigin } from '../../client/cluster/tool-origin.ts'
import type { Client } from '../../client/index.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import type { Terminal } from '../output/terminal.ts'
import type { RabbitmqLinks } from '../rabbitmq-links.ts'
import type { Machine } from '../reports/capacity/machine.ts'
import type { StoreTool } from '../store-tool.ts'
import type { Verb, VerbContext } from '../verb.ts'

/** How a command logs in to the cluster of a context. */
export interface Login {
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** `true`, or the absolute path of a file with CA certificates. */
  readonly tls?: string | undefined
}

/** The CLI's access to terminal, files and network. `server` implements it with the process; tests fake it. */
export interface CliEnvironment extends Terminal {
  /** Folder for contexts: `$XDG_CONFIG_HOME/ternmq`, else `~/.config/ternmq`. */
  readonly configDir: string
  readonly clock: Clock
  readonly log: Logger
  readonly dialects: readonly Dialect[]
  readonly modules: VerbContext['modules']
  /** The admin commands of the core and of all modules. */
  readonly commands: {
    readonly nouns: Readonly<Record<string, string>>
    readonly shortcuts: Readonly<Record<string, string>>
    all(): Promise<readonly Verb[]>
  }
  /** Whether standard error is a terminal. Then long operations show their progress. */
  readonly isErrorTerminal: boolean
  /** Aborted when the user interrupts. */
  readonly signal: AbortSignal
  /** Writes to standard output. Commands must print and prompt through `screen.ts`, which escapes the text. */
  write(text: string): void
  writeError(text: string): void
  /** Backpressure: resolves when standard output can take more text. Default: never waits. */
  readonly whenRead?: () => Promise<void>
  /** Prints a question and reads a line. */
  ask(question: string): Promise<string>
  /** Prompts for a line without echoing it. Undefined if standard input is not a terminal. */
  askSecret(question: string): Promise<string | undefined>
  /** Lets the key `q` abort `signal`, until the returned function is called. */
  listenForQuit(): () => void
  /**
   * Reads a file in chunks, until `signal` is aborted.
   * @param path `-` is standard input
   * @throws the file system error
   */
  readParts(path: string): AsyncIterable<Buffer>
  /** @throws the file system error */
  readFile(path: string): Buffer
  /**
   * @param access `private` refuses a file that other users can read
   * @returns undefined for a file that does not exist
   */
  readFileIfThere(path: string, access?: 'private'): Buffer | undefined
  /**
   * Writes a file, creating its folder if needed.
   * @param access `private` lets only the owner read it, and keeps no copy of the former content
   * @throws the file system error
   */
  writeFile(path: string, content: string, access?: 'private'): void
  /** Lazily loads the tool for commands that work directly on a store directory. */
  storeTool(): Promise<StoreTool>
  /** Lazily loads the code that benchmarks this machine. */
  readonly machine?: () => Promise<Machine>
  readonly schemas?: VerbContext['schemas']
  readonly rabbitmq?: () => Promise<RabbitmqLinks>
  /**
   * Connects to a cluster. With `side: 'source'`, uses the credentials for the source cluster of an import.
   * @param other replaces the credentials of the variables and of `login`
   */
  connect(
    namesrv: string,
    origin: ToolOrigin | undefined,
    side?: 'source',
    login?: Login,
    other?: Omit<Credentials, 'securityToken'>,
  ): Promise<Client>
  /**
   * Tests whether an address is reachable: opens a connection and closes it.
   * @throws MqError connectionLost, timeout
   */
  reach(to: Endpoint, greeting?: Buffer): Promise<void>
}
