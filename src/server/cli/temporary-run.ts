import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { MqError } from '../../base/errors.ts'
import { connectAddressOf } from '../config/addresses.ts'
import { isSettingVariable } from '../config/client-variables.ts'
import { flagName } from '../config/config.ts'
import type { CommandLine } from '../config/load-config.ts'
import { watchParent } from './parent-watch.ts'
import { dashboardAddress, type StartupReport } from './startup-banner.ts'

/** The settings for data locations, reset to empty so that all data goes into the temporary store. */
const DATA_PATH_SETTINGS = {
  storePathRootDir: '',
  storePathCommitLog: '',
  readOnlyCommitLogStorePaths: '',
  kvConfigPath: '',
}

/** The settings that would connect a temporary broker to a real cluster. They are empty unless a flag sets them. */
const CLUSTER_LINK_SETTINGS = { namesrvAddr: '', haMasterAddress: '', tieredStoreUrl: '' }

/**
 * Prepares this process for `ternmq start --temporary`: creates a store that is removed at the exit, and watches the parent.
 * @param end stops the process. It can be called repeatedly
 * @returns the command line with that store
 * @throws MqError badSetting if a flag names another place; the disk's error
 */
export function beginTemporaryRun(line: CommandLine, end: (reason: string) => void): CommandLine {
  const placed = Object.keys(DATA_PATH_SETTINGS).find((name) => name in line.flags)
  if (placed !== undefined)
    throw new MqError(
      'badSetting',
      `--temporary creates its own store: remove --${flagName(placed)}. TMPDIR chooses the folder`,
    )
  // Remove settings from the environment, which child brokers inherit, so none registers in a real cluster.
  for (const name of Object.keys(process.env)) if (isSettingVariable(name)) delete process.env[name]
  // Handle signals before the folder is created, because an unhandled signal would skip its removal.
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, end)
  watchParent(() => end('the end of the parent process'))
  // A broken stdout pipe also reveals a parent that exited before `watchParent` was called.
  process.stdout
    .removeAllListeners('error')
    .on('error', () => end('the end of the reader of standard output'))
  const storePathRootDir = mkdtempSync(resolve(tmpdir(), 'ternmq-temporary-'))
  process.once('exit', () => rmSync(storePathRootDir, { recursive: true, force: true, maxRetries: 3 }))
  return {
    ...line,
    flags: { ...CLUSTER_LINK_SETTINGS, ...line.flags, ...DATA_PATH_SETTINGS, storePathRootDir },
  }
}

/** Prints the servers' addresses as JSON. This is the only line on standard output. */
export function printAddresses(started: StartupReport): void {
  const { config, namesrv, ports } = started
  const open = ports.filter(({ addresses }) => addresses !== '')
  const line = {
    namesrv: namesrv && connectAddressOf(namesrv, config),
    ...Object.fromEntries(open.map(({ addresses, protocol }) => [protocol.name, addresses])),
    dashboard: dashboardAddress(started),
    store: config.storePathRootDir,
  }
  process.stdout.write(`${JSON.stringify(line)}\n`)
}
