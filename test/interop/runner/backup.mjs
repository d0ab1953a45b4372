// A broker with users loses its machine, and is restored from a backup that was made under load.
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { javaProgram, signedBy } from './java-program.mjs'
import { projectDir } from './places.mjs'
import { runToEnd } from './processes.mjs'
import { runProgram } from './program.mjs'
import { aclSettings, credentials, featureSettings } from './settings.mjs'
import { withTarget } from './targets.mjs'

const LIMIT_MS = 300_000

/** Small files, so that the log rolls during a backup. */
const settings = { ...featureSettings, ...aclSettings, mappedFileSizeCommitLog: 65_536 }

export async function runBackup({ name, dir, kind, checks, report }) {
  if (kind !== 'ternmq') return report.skip(name, 'only for TernMQ')
  await mkdir(join(dir, 'offsets'))
  const targetDir = join(dir, 'target')
  const ternmq = (...words) =>
    runToEnd({
      name: `ternmq ${words[0]}`,
      command: process.execPath,
      args: [join(projectDir, 'dist/program/main.js'), ...words],
      logFile: join(dir, 'backup.log'),
      limitMs: LIMIT_MS,
    })
  await withTarget({ kind, dir: targetDir, settings, signer: credentials }, (target) => {
    const backups = join(dir, 'backups')
    const loseMachine = async () => {
      const store = ['-c', join(targetDir, 'broker.conf'), '--store-path-root-dir', target.storeDir]
      for (let count = 0; count < 2; count++) await ternmq('backup', backups, ...store)
      await target.kill()
      await rm(target.storeDir, { recursive: true })
      target.moveStore(join(dir, 'restored'))
      await ternmq('restore', backups, '--store-path-root-dir', target.storeDir)
      await target.startAs(settings)
    }
    const properties = signedBy(credentials)
    return runProgram({
      ...javaProgram({
        module: 'client5',
        serialization: 'JSON',
        program: 'backup',
        dir,
        target,
        properties,
        checks,
      }),
      ...{ suite: name, logFile: join(dir, 'client.log'), limitMs: LIMIT_MS, report },
      target: { killAndStart: loseMachine },
    })
  })
}
