import { type Context, createContext, Script } from 'node:vm'
import { errnoOf } from '../../errors.ts'

let search: { readonly script: Script; readonly context: Context } | undefined

/** Like `pattern.test(text)`, but returns undefined after `timeoutMs`. Each call starts a watchdog thread. */
export function timedSearch(pattern: RegExp, text: string, timeoutMs: number): boolean | undefined {
  search ??= { script: new Script('isFound = pattern.test(text)'), context: createContext() }
  const { context, script } = search
  try {
    script.runInContext(Object.assign(context, { pattern, text, isFound: undefined }), { timeout: timeoutMs })
  } catch (error) {
    if (errnoOf(error) !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
  }
  // on a busy machine, the watchdog can fire although the search has ended
  return context.isFound
}
