import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { TestEnd } from '../harness/test-end.ts'
import { within } from '../harness/within.ts'

const COMMAND_MS_MAX = 300_000

/** One call at a time. @throws Error with the program's error output if it ends */
export type Ask = (command: string) => Promise<string>

/** Starts a program that responds to each line of its input with a line that begins with `@`. */
export function startJava(t: TestEnd, args: readonly string[]): Ask {
  const child = spawn('java', args)
  const closed = once(child, 'close')
  t.after(() => child.kill('SIGKILL') && closed)
  let errors = ''
  const note = (text: unknown): void => {
    errors = `${errors}${text}`.slice(-6000)
  }
  child.stderr.on('data', note)
  child.stdin.on('error', note)
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return async (command) => {
    child.stdin.write(`${command}\n`)
    for (;;) {
      const line = await within(COMMAND_MS_MAX, lines.next(), () => `"${command}": ${errors}`)
      if (line.done) throw new Error(`java has ended (${(await closed)[0]}) during "${command}": ${errors}`)
      if (line.value.startsWith('@')) return line.value.slice(1)
    }
  }
}
