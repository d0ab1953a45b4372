import { execFileSync, spawn } from 'node:child_process'
import { closeSync, openSync, readSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The program of etcd/. It is called through named pipes, because an engine must respond at once. */
export class EtcdProcess {
  readonly #calls: number
  readonly #results: number
  readonly #chunk = Buffer.alloc(2 ** 16)

  constructor(program: string, folder: string) {
    const [calls, results] = [join(folder, 'calls'), join(folder, 'results')]
    execFileSync('mkfifo', [calls, results])
    // opening one end of a pipe waits for the other one
    const both = [openSync(calls, 'r+'), openSync(results, 'r+')]
    const theirs = [openSync(calls, 'r'), openSync(results, 'w')]
    this.#calls = openSync(calls, 'w')
    this.#results = openSync(results, 'r')
    spawn(program, { stdio: [...theirs, 'inherit'] })
    for (const file of [...both, ...theirs]) closeSync(file)
  }

  call<Result>(call: object): Result | undefined {
    writeFileSync(this.#calls, `${JSON.stringify(call)}\n`)
    let line = ''
    while (!line.endsWith('\n')) {
      const length = readSync(this.#results, this.#chunk)
      if (length === 0) throw new Error("etcd's engine has ended")
      line += this.#chunk.toString('latin1', 0, length)
    }
    return JSON.parse(line) ?? undefined
  }

  /** The program ends with its input. */
  close(): void {
    closeSync(this.#calls)
    closeSync(this.#results)
  }
}
