import type { Clock, Endpoint, Logger } from '../../base/host.ts'
import type { ToolOrigin } from '../../client/cluster/tool-origin.ts'
import type { Client } from '../../client/index.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import type { Terminal } from '../output/terminal.ts'
import type { RabbitmqLinks } from '../rabbitmq-links.ts'
import type { Machine } from '../reports/capacity/machine.ts'
import type { StoreTool } from '../store-tool.ts'
import type { Verb, VerbContext } from '../verb.ts'

/**
 * Everything outside that the command line uses. `server` implements it with the process, tests
 * with their own.
 */
export interface CliEnvironment extends Terminal {
  /** Folder for contexts: `$XDG_CONFIG_HOME/ternmq`, else `~/.config/ternmq`. */
  readonly configDir: string
  readonly clock: Clock
  readonly log: Logger
  readonly dialects: readonly Dialect[]
  readonly modules: VerbContext['modules']
  /** Those of the core and of all modules. */
  readonly commands: {
    readonly nouns: Readonly<Record<string, string>>
    readonly shortcuts: Readonly<Record<string, string>>
    all(): Promise<readonly Verb[]>
  }
  /** Whether standard error is a terminal. Then long operations show their progress. */
  readonly isErrorTerminal: boolean
  /** Aborted when the user interrupts. */
  readonly signal: AbortSignal
  /** Commands use this and the next three methods through `screen.ts` only. */
  write(text: string): void
  writeError(text: string): void
  /** Waits while standard output is full. Default: it never is. */
  readonly whenRead?: () => Promise<void>
  /** Prints a question and reads a line. */
  ask(question: string): Promise<string>
  /** Like `ask`, but the line is not shown. Undefined if standard input is not a terminal. */
  askSecret(question: string): Promise<string | undefined>
  /** Lets the key `q` abort `signal`, until the returned function is called. */
  listenForQuit(): () => void
  /**
   * Reads a file in parts, until `signal` is aborted.
   * @param path `-` is standard input
   * @throws the error of the disk
   */
  readParts(path: string): AsyncIterable<Buffer>
  /** @throws the error of the disk */
  readFile(path: string): Buffer
  /** @returns undefined for a file that does not exist */
  readFileIfThere(path: string): Buffer | undefined
  /**
   * Creates the folder too.
   * @throws the error of the disk
   */
  writeFile(path: string, content: string): void
  /** Loads what works in store directories. */
  storeTool(): Promise<StoreTool>
  /** Loads what measures this machine. */
  readonly machine?: () => Promise<Machine>
  readonly schemas?: VerbContext['schemas']
  readonly rabbitmq?: () => Promise<RabbitmqLinks>
  /** @param side `source`: with the credentials for the source of an import */
  connect(namesrv: string, origin: ToolOrigin | undefined, side?: 'source'): Promise<Client>
  /**
   * Opens a connection to an address, and closes it.
   * @throws MqError connectionLost, timeout
   */
  reach(to: Endpoint, greeting?: Buffer): Promise<void>
}
