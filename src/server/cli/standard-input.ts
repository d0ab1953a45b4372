import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline/promises'
import { addAbortSignal, Writable } from 'node:stream'

/** The keys that quit: `q`, and Ctrl+C, which sends no signal while the terminal is in raw mode. */
const QUIT_KEYS = ['q', 'Q', '\u0003']

/** Prints a question and reads a line. */
export async function ask(question: string): Promise<string> {
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  try {
    return await lines.question(question)
  } finally {
    lines.close()
  }
}

/** Reads a line without echoing it. Empty after Ctrl+C. Undefined without a terminal. */
export async function askSecret(question: string): Promise<string | undefined> {
  if (!process.stdin.isTTY) return undefined
  const output = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input: process.stdin, output, terminal: true })
  process.stderr.write(question)
  try {
    for await (const line of lines) return line
    return ''
  } finally {
    lines.close()
    process.stderr.write('\n')
  }
}

/**
 * Calls `quit` when the user presses a quit key.
 * @returns a function that stops listening
 */
export function listenForQuit(quit: () => void): () => void {
  const { stdin, stdout } = process
  if (!stdin.isTTY || !stdout.isTTY) return () => undefined
  const onKeys = (keys: Buffer): void => {
    if (QUIT_KEYS.some((key) => keys.includes(key))) quit()
  }
  stdin.setRawMode(true).on('data', onKeys)
  return () => {
    stdin.off('data', onKeys).setRawMode(false).pause()
  }
}

/** Reads a file, or standard input for `-`. */
export function readParts(path: string, signal: AbortSignal): AsyncIterable<Buffer> {
  return addAbortSignal(signal, path === '-' ? process.stdin : createReadStream(path))
}
