import { shellWord } from '../../base/written/shell-word.ts'

/** Builds a `ternmq` command line, quoted for a shell. */
export function ternmqCommand(...words: readonly string[]): string {
  return ['ternmq', ...words].map(shellWord).join(' ')
}
