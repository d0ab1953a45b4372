import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { basename, relative } from 'node:path'
import { eventually, stdoutOf } from '../programs.ts'
import type { Scene } from '../scene.ts'
import { Server } from '../server.ts'
import { type Commands, readPage, type Step } from './page.ts'
import { pagePaths } from './paths.ts'
import { RESULT_CHECKS } from './results.ts'
import { Terminal } from './terminal.ts'

/** What a page without `run:` comments can assume. */
const USUAL_START = `<!-- run: given npm install -g ./ternmq-*.tgz -->
<!-- run: background -->
<!-- run: prints Ctrl+C -->
<!-- run: given ternmq start --protocols all -->
`

/**
 * Follows the pages of the package, each on new machines.
 * @param names of the pages, without `.md`. Default: all
 */
export async function checkPages(scene: Scene, names?: readonly string[]): Promise<void> {
  const paths = pagePaths(scene.packageDir).filter((path) => names?.includes(basename(path, '.md')) ?? true)
  assert.equal(paths.length, names?.length ?? paths.length, `one of these pages is missing: ${names}`)
  for (const path of paths) {
    await follow(scene, relative(scene.packageDir, path), readFileSync(path, 'utf8'))
    await scene.lab.cleanUp()
  }
}

/** Does the steps of a page, until one fails. */
async function follow(scene: Scene, name: string, text: string): Promise<void> {
  const { clone, machines, steps: own } = readPage(text)
  if (own.length === 0) return
  const steps = text.includes('<!-- run:') ? own : [...readPage(USUAL_START).steps, ...own]
  const servers = new Map<string, Server>()
  for (const { address, name } of machines)
    servers.set(name, await Server.start(scene, name, address, servers, clone))
  const readers = new Map([...servers].map(([name, server]) => [name, new Reader(scene, server)]))
  const passes = async (step: Step, reader: Reader): Promise<boolean> => {
    const title = `${name}:${step.line} on ${reader.server.name}`
    if (step.kind === 'skip') scene.lab.skip(title, step.reason)
    else if (step.kind === 'check') {
      const check = RESULT_CHECKS[step.name] ?? assert.fail(`${title}: results.ts has no ${step.name}`)
      await check(scene, reader.server, servers)
    } else return scene.lab.passes(`${title}: ${summaryOf(step)}`, () => reader.do(step))
    return true
  }
  for (const step of steps)
    for (const machine of step.machines)
      if (!(await passes(step, readers.get(machine) ?? assert.fail(machine)))) return
}

type Typed = Exclude<Step, { kind: 'skip' | 'check' }>

function summaryOf(step: Typed): string {
  if (step.kind === 'commands') return step.text.split('\n')[0]?.slice(0, 60) ?? ''
  return step.kind === 'file' ? `save ${step.path}` : 'Ctrl+C'
}

/** The terminals of a reader at one machine. */
class Reader {
  readonly server: Server
  readonly #scene: Scene
  readonly #background: Terminal[] = []
  #terminal: Terminal | undefined

  constructor(scene: Scene, server: Server) {
    this.#scene = scene
    this.server = server
  }

  async do(step: Typed): Promise<void> {
    if (step.kind === 'ctrl-c') {
      await this.#latest.interrupt()
      this.#terminal ??= this.#latest
      this.#background.pop()
    } else if (step.kind === 'file') {
      const text = `install -D -m 644 /dev/stdin ${step.path} <<'END_OF_FILE'\n${step.text}END_OF_FILE\n`
      await this.#run({ text, mode: 'succeeds', prints: [], types: undefined })
    } else {
      const watched = step.backgroundPrints.map(
        (text) => [this.#latest, text, this.#latest.output.length] as const,
      )
      await (step.mode === 'repeat' ? eventually(() => this.#run(step)) : this.#run(step))
      for (const [terminal, text, from] of watched) await terminal.printed(text, from)
    }
  }

  get #latest(): Terminal {
    return this.#background.at(-1) ?? assert.fail('no block runs in the background')
  }

  async #run({ mode, prints, text, types }: Omit<Commands, 'kind' | 'backgroundPrints'>): Promise<void> {
    const terminal = this.#terminal ?? (await Terminal.open(this.#scene.lab, this.server))
    const answer =
      types && stdoutOf(await this.server.init.exec(['bash', '-ec', `printf %s ${types}`]), types)
    terminal.start(text, answer)
    this.#terminal = mode === 'background' ? undefined : terminal
    if (mode === 'background') this.#background.push(terminal)
    else assert.equal((await terminal.ended()) !== 0, mode === 'fails', terminal.output.slice(-3000))
    for (const each of prints) await terminal.printed(each)
  }
}
