import { shellWord } from '../../base/written/shell-word.ts'

/** A call of `ternmq`, quoted for a shell. */
export function ternmq(...words: readonly string[]): string {
  return ['ternmq', ...words].map(shellWord).join(' ')
}
