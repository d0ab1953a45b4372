// Runs the command line of this project within the process of a check, with files in memory.
// Returns the JSON output of a command as values.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { Command } from 'commander'
import { addAdminCommands } from '../../../dist/admin/cli/commands.js'
import { reachWith } from '../../../dist/admin/reach.js'
import { RealClock } from '../../../dist/base/host/real/real-clock.js'
import { realHost } from '../../../dist/base/host/real/real-host.js'
import { connect } from '../../../dist/client/index.js'
import { allVerbs, loadModuleTools, nouns, shortcuts } from '../../../dist/server/commands.js'
import { DIALECTS } from '../../../dist/server/dialects.js'
import { verbs } from '../../../dist/server/offers.js'

const VERB_MS_MAX = 120_000
const ATTEMPTS_MAX = 3
const silent = { debug() {}, info() {}, warn() {}, error() {} }

export class CommandLine {
  files = new Map()
  /** Messages returned to `store restore`. */
  setAside = []
  #namesrv
  #credentials
  #tested = new Set()

  /** @param credentials account that signs the requests */
  constructor(namesrv, credentials) {
    this.#namesrv = namesrv
    this.#credentials = credentials
  }

  get namesrv() {
    return this.#namesrv
  }

  /** Commands that have not been run yet, without those that send no requests to a cluster. */
  get untested() {
    const names = verbs.filter(({ isLocal }) => !isLocal).map(({ noun, name }) => `${noun} ${name}`.trim())
    return names.filter((name) => !this.#tested.has(name))
  }

  /**
   * Repeats a command if the broker did not respond in time: one of RocketMQ can need longer on a busy machine.
   * @returns exit code, printed values and the text on standard error
   */
  async run(...words) {
    this.#note(words)
    for (let attempt = 1; ; attempt++) {
      const result = await this.#runOnce(words)
      // doctor and the summaries have this text in their rows
      if (attempt === ATTEMPTS_MAX || !JSON.stringify(result).includes('no response in time')) return result
    }
  }

  async #runOnce(words) {
    const [printed, errors] = [[], []]
    let exitCode = 0
    const program = new Command('ternmq').exitOverride()
    addAdminCommands(program, this.#environment(printed, errors), verbs, (code) => {
      exitCode = code
    })
    await program.parseAsync([...words, '--json'], { from: 'user' })
    return { exitCode, values: valuesOf(printed.join('')), error: errors.join('') }
  }

  /** Returns the values that a command prints. @throws Error if it fails */
  async values(...words) {
    const { exitCode, values, error } = await this.run(...words)
    assert.equal(exitCode, 0, `ternmq ${words.join(' ')}: ${error}`)
    return values
  }

  /** Returns the last value that a command prints: rows, or a record. @throws Error if it fails */
  async value(...words) {
    return (await this.values(...words)).at(-1)
  }

  /** Returns the error text of a command. @throws Error if it succeeds */
  async fail(...words) {
    const { exitCode, values, error } = await this.run(...words)
    assert.notEqual(exitCode, 0, `ternmq ${words.join(' ')}: ${JSON.stringify(values)}`)
    return error
  }

  #note([noun, name]) {
    const isAlone = verbs.some((verb) => verb.noun === '' && verb.name === noun)
    this.#tested.add(isAlone ? noun : `${noun} ${name}`)
  }

  #environment(printed, errors) {
    return {
      variables: { NAMESRV_ADDR: this.#namesrv },
      configDir: '/config',
      dialects: DIALECTS,
      modules: loadModuleTools,
      commands: { nouns, shortcuts, all: allVerbs },
      clock: new RealClock(),
      log: silent,
      isTerminal: false,
      isErrorTerminal: false,
      width: 80,
      signal: AbortSignal.timeout(VERB_MS_MAX),
      write: (text) => printed.push(text),
      writeError: (text) => errors.push(text),
      ask: async () => '',
      askSecret: async () => undefined,
      listenForQuit: () => () => undefined,
      readParts: (path) => Readable.from([Buffer.from(this.files.get(path))]),
      reach: reachWith(realHost(silent), AbortSignal.timeout(VERB_MS_MAX)),
      readFile: (path) => Buffer.from(this.files.get(path)),
      readFileIfThere: (path) => this.files.has(path) && Buffer.from(this.files.get(path)),
      writeFile: (path, content) => this.files.set(path, content),
      storeTool: async () => ({ setAside: () => this.setAside, savedSegmentsDir: () => undefined }),
      connect: (namesrv) => connect({ namesrv, log: silent, ...this.#credentials }),
    }
  }
}

/** Parses one JSON document, or one per line. */
function valuesOf(printed) {
  try {
    return [JSON.parse(printed)]
  } catch {
    const lines = printed.split('\n').filter((line) => line !== '')
    return lines.map((line) => JSON.parse(line))
  }
}
