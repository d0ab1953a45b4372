import { type Context, createContext, Script } from 'node:vm'
import { errnoOf } from '../../errors.ts'

let search: { readonly script: Script; readonly context: Context } | undefined

/** Like `pattern.test(text)`, but returns undefined after `timeoutMs`. Each call starts a watchdog thread. */
export function timedSearch(pattern: RegExp, text: string, timeoutMs: number): boolean | undefined {
  search ??= { script: new Script('pattern.test(text)'), context: createContext() }
  try {
    return search.script.runInContext(Object.assign(search.context, { pattern, text }), {
      timeout: timeoutMs,
    })
  } catch (error) {
    if (errnoOf(error) === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return undefined
    throw error
  }
}
