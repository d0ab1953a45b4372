// The parts of test/interop/runner that this suite uses. They are JavaScript, and not compiled into dist/.
import type { Credentials } from '#ternmq/protocol/frame/signature.ts'

export interface Command {
  readonly command: string
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly cwd: string
}

interface Logged extends Command {
  readonly name: string
  readonly logFile: string
}

export interface Program {
  readonly ended: Promise<string | number>
  readonly hasEnded: boolean
  write(line: string): void
  stop(signal: 'SIGKILL'): Promise<void>
}

type LogFiles = ReadonlyMap<string, Buffer>

interface Runner {
  readonly projectDir: string
  readonly goProgram: string
  checkTools(): Promise<void>
  buildJava(logDir: string): Promise<void>
  buildGo(logDir: string, dir?: string, program?: string): Promise<void>
  installVenv(logDir: string, dir: string): Promise<void>
  javaProgram(options: {
    module: 'client5' | 'grpc'
    main?: string
    serialization: 'JSON'
    program?: string
    dir: string
    target: { namesrv: string; traits: object }
    properties?: readonly string[]
    checks?: readonly string[]
  }): Command
  signedBy(credentials: Credentials): string[]
  readonly Child: new (options: Logged & { onLine: (line: string) => void }) => Program
  readonly LineProgram: new (
    options: Logged & { limitMs: number },
  ) => {
    readonly started: Promise<string>
    request(words: readonly string[]): Promise<string>
    kill(): Promise<void>
  }
  readonly Target: {
    start(options: { kind: 'rocketmq'; dir: string; runs: 'namesrv' }): Promise<{
      readonly namesrv: string
      kill(): Promise<void>
    }>
  }
  logFiles(storeDir: string): Promise<LogFiles>
  differenceOf(master: LogFiles, slave: LogFiles): string | undefined
}

const files = ['build', 'java-program', 'line-program', 'log-files', 'places', 'processes', 'targets']
const modules = files.map(
  (name) => import(new URL(`../../../../test/interop/runner/${name}.mjs`, import.meta.url).href),
)

export const interop: Runner = Object.assign({}, ...(await Promise.all(modules)))
