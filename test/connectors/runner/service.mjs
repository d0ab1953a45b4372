import { join } from 'node:path'
import { Child } from '../../interop/runner/processes.mjs'
import { eventually, FinalError } from './eventually.mjs'

/** A connector or a database: a process that can be started again, and whose output can be awaited. */
export class Service {
  #options
  #child
  #output = ''

  /** @param options of `Child`, with `dir` for the log, and `ready`: what it prints after its start */
  constructor(options) {
    this.#options = options
  }

  async start() {
    const { name, dir, ready } = this.#options
    this.forgetOutput()
    this.#child = new Child({
      ...this.#options,
      logFile: join(dir, `${name}.log`),
      onOutput: (text) => {
        this.#output += text
      },
    })
    await this.printed(ready)
  }

  kill() {
    return this.#child.stop('SIGKILL')
  }

  forgetOutput() {
    this.#output = ''
  }

  /** Whether the output since the start, or since `forgetOutput`, matches. */
  hasPrinted(pattern) {
    return pattern.test(this.#output)
  }

  /** Waits until `hasPrinted` is true. */
  printed(pattern) {
    return eventually(async () => {
      if (this.hasPrinted(pattern)) return
      await this.requireRunning()
      throw new Error(`${this.#child.name} did not print ${pattern}`)
    })
  }

  async requireRunning() {
    const child = this.#child
    if (child.hasEnded)
      throw new FinalError(`${child.name} ended with ${await child.ended}\n${await child.tail()}`)
  }
}
