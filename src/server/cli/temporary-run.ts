import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { MqError } from '../../base/errors.ts'
import { dialText } from '../config/addresses.ts'
import { isSettingVariable } from '../config/client-variables.ts'
import { flagName } from '../config/config.ts'
import type { CommandLine } from '../config/load-config.ts'
import { watchParent } from './parent-watch.ts'
import { dashboardAddress, type Started } from './startup-banner.ts'

/** The settings that place data. Empty: in the store. */
const PLACES = {
  storePathRootDir: '',
  storePathCommitLog: '',
  readOnlyCommitLogStorePaths: '',
  kvConfigPath: '',
}

/** The settings that would make it a part of a real cluster. Only flags can give them. */
const LINKS = { namesrvAddr: '', haMasterAddress: '', tieredStoreUrl: '' }

/**
 * Prepares this process for `ternmq start --temporary`: creates a store that is removed at the exit, and watches the parent.
 * @param end stops the process. It can be called repeatedly
 * @returns the command line with that store
 * @throws MqError badSetting if a flag names another place; the disk's error
 */
export function beginTemporaryRun(line: CommandLine, end: (reason: string) => void): CommandLine {
  const placed = Object.keys(PLACES).find((name) => name in line.flags)
  if (placed !== undefined)
    throw new MqError(
      'badSetting',
      `--temporary creates its own store: remove --${flagName(placed)}. TMPDIR chooses the folder`,
    )
  // they are meant for a real cluster, in which the brokers of a test must not register. Shards and replicas inherit them
  for (const name of Object.keys(process.env)) if (isSettingVariable(name)) delete process.env[name]
  // before the folder exists, because a signal without a listener skips the removal
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, end)
  watchParent(() => end('the end of the parent process'))
  // this also finds a parent that had ended before `watchParent`
  process.stdout
    .removeAllListeners('error')
    .on('error', () => end('the end of the reader of standard output'))
  const storePathRootDir = mkdtempSync(resolve(tmpdir(), 'ternmq-temporary-'))
  process.once('exit', () => rmSync(storePathRootDir, { recursive: true, force: true, maxRetries: 3 }))
  return { ...line, flags: { ...LINKS, ...line.flags, ...PLACES, storePathRootDir } }
}

/** Prints the only line of standard output. */
export function printAddresses(started: Started): void {
  const { config, namesrv, ports } = started
  const open = ports.filter(({ addresses }) => addresses !== '')
  const line = {
    namesrv: namesrv && dialText(namesrv, config),
    ...Object.fromEntries(open.map(({ addresses, protocol }) => [protocol.name, addresses])),
    dashboard: dashboardAddress(started),
    store: config.storePathRootDir,
  }
  process.stdout.write(`${JSON.stringify(line)}\n`)
}
