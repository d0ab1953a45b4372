// A broker loads this with `--import`. It stops itself while it logs a step of a transaction, if the folder `STEP_TRAPS`
// has the file `JOB STEP`. A signal from the test would come several steps later.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'

const dir = process.env.STEP_TRAPS ?? ''

/** Only one broker can rename the file. */
function takes(step: string): boolean {
  try {
    fs.renameSync(join(dir, step), join(dir, String(process.pid)))
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}

fs.writeSync = new Proxy(fs.writeSync, {
  apply(write, self, args) {
    const count = Reflect.apply(write, self, args)
    const [, job, step] =
      (args[0] === 1 && /"transactionalId":"([a-z]+).*"step":"([a-z-]+)"/.exec(String(args[1]))) || []
    if (step && takes(`${job} ${step}`)) process.kill(process.pid, 'SIGSTOP')
    return count
  },
})
syncBuiltinESMExports()
