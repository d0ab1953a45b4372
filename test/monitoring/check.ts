import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import * as polling from '../harness/eventually.ts'

/** By name. A check may return a text for its line. */
export type Checks = Readonly<Record<string, () => Promise<unknown>>>

export const PROJECT_DIR = fileURLToPath(new URL('.', import.meta.resolve('ternmq/package.json')))

/** Only a failure waits this long. */
export const PATIENCE_MS = 120_000

/** Shorter after a failure, which often makes the later checks fail too. */
let patienceMs = PATIENCE_MS

/** Repeats an assertion until it holds, as metrics arrive with the next scrape. */
export async function eventually<Result>(assertion: () => Result | Promise<Result>): Promise<Result> {
  try {
    return await polling.eventually(assertion, { withinMs: patienceMs, everyMs: 200 })
  } catch (error) {
    patienceMs = 5000
    throw error
  }
}

/**
 * Runs a program to its end, and returns its output.
 * @throws Error with its output if it fails
 */
export function outputOf(command: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { cwd: PROJECT_DIR }, (error, stdout) =>
      error ? reject(new Error(`${error.message}${stdout}`)) : resolve(stdout),
    )
  })
}
