// The command line of a script. A wrong one ends the process with one line instead of a stack.
import { parseArgs } from 'node:util'

/** Returns the `values` of these options, and the `positionals`. */
export function readArguments(options, help) {
  try {
    return parseArgs({ options, allowPositionals: true })
  } catch (error) {
    return refuse(`${error.message.split('. ')[0]}.\n${help.trimEnd()}`)
  }
}

export function refuse(reason) {
  process.stderr.write(`${reason}\n`)
  process.exit(2)
}
