import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Lab } from '../faults/lab.ts'
import { type Command, type Result, resultOf, type Variables } from './programs.ts'

export interface Mount {
  readonly source: string
  readonly target: string
  readonly isReadOnly: boolean
}

export interface User {
  readonly uid: number
  /** The first one is the main group. */
  readonly gids: readonly number[]
}

export interface ContainerOptions {
  readonly hostName: string
  /** Folder that becomes `/`. */
  readonly root: string
  readonly isReadOnly: boolean
  readonly mounts: readonly Mount[]
  readonly user: User
  readonly workDir: string
  readonly env: Variables
  readonly command: Command
  /** Command that runs another one in the network of the container. */
  readonly network: Command
}

const OF_THE_MACHINE = /"kind":"disk"|the system clock was set/

const DEVICES = ['/dev/null', '/dev/zero', '/dev/urandom']

/**
 * What an engine makes of an image: a command as process 1, in namespaces and a root folder of its own, as a user
 * that cannot gain privileges. It has no limits of resources and no filter of system calls.
 */
export class Container {
  /** Resolves with the exit code, or undefined after SIGKILL. */
  readonly ended: Promise<number | undefined>
  hasEnded = false
  readonly options: ContainerOptions
  readonly #logPath: string
  /** Id of process 1 outside of the container. */
  readonly #processId: Promise<number>

  constructor(lab: Lab, options: ContainerOptions) {
    this.options = options
    this.#logPath = join(lab.newDir(options.hostName), 'output.log')
    writeFileSync(this.#logPath, '')
    const apart = ['unshare', '--mount', '--pid', '--uts', '--fork', '--kill-child']
    const command = [...options.network, ...apart, 'sh', '-ec', scriptOf(options), 'sh']
    const [program = '', ...args] = [...command, ...this.#inside(options.command, {})]
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe', 'pipe'] })
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (chunk: Buffer) => appendFileSync(this.#logPath, chunk))
    this.ended = once(child, 'close').then(([status]) => {
      this.hasEnded = true
      return status ?? undefined
    })
    this.#processId = new Promise((resolve) => {
      child.stdio[3]?.once('data', (line: Buffer) => resolve(Number(line.toString())))
      void this.ended.then(() => resolve(0))
    })
    lab.cleanup.after(() => this.kill())
  }

  get log(): string {
    return readFileSync(this.#logPath, 'utf8')
  }

  /** @throws Error with the end of the log */
  assertRunning(): void {
    if (this.hasEnded) throw new Error(`${this.options.hostName} has ended: ${this.log.slice(-1000)}`)
  }

  /** @throws Error if the log has a warning. A disk that fills and a clock that is set are not faults of a recipe. */
  assertNoWarning(): void {
    const isWarning = (line: string): boolean => /"level":[456]0/.test(line) && !OF_THE_MACHINE.test(line)
    const warning = this.log.split('\n').find(isWarning)
    if (warning) throw new Error(`${this.options.hostName} has logged ${warning}`)
  }

  /** Runs another command in the container, as `docker exec` does. */
  async exec(command: Command, env: Variables = {}): Promise<Result> {
    return resultOf(await this.#entering(command, env))
  }

  /** Starts another command in the container, with its input open. It ends with the container. */
  async spawn(command: Command): Promise<ChildProcessWithoutNullStreams> {
    const [program = '', ...args] = await this.#entering(command, {})
    return spawn(program, args)
  }

  /** @throws Error if the exit code is not 0, or if an engine would have killed the container */
  async stop(signal: NodeJS.Signals, graceMs: number): Promise<void> {
    this.assertRunning()
    await this.signal(signal)
    const timer = setTimeout(() => void this.kill(), graceMs)
    const status = await this.ended.finally(() => clearTimeout(timer))
    if (status !== 0 || !this.log.includes('"msg":"stopped"'))
      throw new Error(`${this.options.hostName} did not stop cleanly (${status}): ${this.log.slice(-1000)}`)
  }

  async kill(): Promise<void> {
    await this.signal('SIGKILL')
    await this.ended
  }

  async signal(signal: NodeJS.Signals): Promise<void> {
    const processId = await this.#processId
    if (!this.hasEnded && existsSync(`/proc/${processId}`)) process.kill(processId, signal)
  }

  async #entering(command: Command, env: Variables): Promise<Command> {
    const processId = await this.#processId
    this.assertRunning()
    const enter = ['nsenter', `--target=${processId}`, '--mount', '--pid', '--uts', '--net']
    return [...enter, ...this.#inside(command, env)]
  }

  #inside(command: Command, more: Variables): Command {
    const { env, root, user, workDir } = this.options
    const ids = [`--userspec=${user.uid}:${user.gids[0]}`, `--groups=${user.gids.join(',')}`]
    const variables = Object.entries({ ...env, ...more }).map(([name, value]) => `${name}=${value}`)
    const start = ['/usr/bin/env', '-i', '-C', workDir, ...variables, ...command]
    return ['setpriv', '--no-new-privs', 'chroot', ...ids, root, ...start]
  }
}

/** A script that mounts everything, writes its process id to file 3, and becomes its arguments. */
function scriptOf({ hostName, isReadOnly, mounts, root }: ContainerOptions): string {
  const devices = DEVICES.map((path) => ({ source: path, target: path, isReadOnly: false }))
  const all = [...devices, ...mounts]
  for (const { source, target } of all) makeMountPoint(join(root, target), statSync(source).isDirectory())
  makeMountPoint(join(root, 'proc'), true)
  const bind = (source: string, target: string, isLocked: boolean): string =>
    `mount --bind ${isLocked ? '-o ro ' : ''}${quoted(source)} ${quoted(target)}`
  return [
    // this /proc is still that of the test
    'read id rest < /proc/self/stat',
    bind(root, root, false),
    ...all.map((each) => bind(each.source, join(root, each.target), each.isReadOnly)),
    // last, because a mount from inside of the root would be read-only too
    ...(isReadOnly ? [`mount -o remount,bind,ro ${quoted(root)}`] : []),
    `mount -t proc proc ${quoted(join(root, 'proc'))}`,
    `hostname ${quoted(hostName)}`,
    'echo $id >&3',
    'exec "$@" 3>&-',
  ].join('\n')
}

function makeMountPoint(path: string, isFolder: boolean): void {
  mkdirSync(isFolder ? path : dirname(path), { recursive: true })
  if (!existsSync(path)) writeFileSync(path, '')
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`
}
