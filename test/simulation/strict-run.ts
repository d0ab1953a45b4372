import { setImmediate } from 'node:timers/promises'
import { withDeclaredFiles } from './declared-files.ts'

/** Runs a schedule or cell. A rejection that nothing handles fails it, and does not end the process. */
export async function strictRun(run: () => Promise<void>): Promise<void> {
  const errors: unknown[] = []
  const failed = (error: unknown): void => void errors.push(error)
  process.on('unhandledRejection', failed)
  await withDeclaredFiles(run).catch(failed)
  // rejections are reported at the end of a turn
  await setImmediate()
  process.off('unhandledRejection', failed)
  if (errors.length > 0) throw errors[0]
}
