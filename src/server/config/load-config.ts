import type { Host, Logger } from '../../base/host.ts'
import { ODD_PATH_USED } from '../../base/written/odd-text.ts'
import type { Module } from '../../modules/contract/module.ts'
import { checkMetricsTarget } from '../../monitoring/metrics-settings.ts'
import { checkStoreFormat } from '../../store/store-format.ts'
import { modules as builtIn } from '../modules.ts'
import { protocolsOf } from '../protocols.ts'
import { checkBindAddress, exposedProtocolsOf, ownHosts, warnOfOpenProxyRange } from './addresses.ts'
import { brokerIdOf, brokerNameFor, type HostNameDefault } from './broker-identity.ts'
import { environmentSettings, type RawSettings, readConfig, readSetting } from './config.ts'
import { windowsFileSizes } from './file-sizes.ts'
import { areSeveralLogFolders, formerNullFolders, isOneLogFolder } from './former-folders.ts'
import { LiveConfig, readDynamicSettings } from './live-config.ts'
import { checkPortConflicts, portDefaultsOf } from './ports.ts'
import { ALL_PROTOCOLS } from './protocol-choice.ts'
import { ownMemberOf, raftIdentityOf, warnOfRaftSettings } from './raft-config.ts'
import { SETTINGS_FILE } from './server-files.ts'
import { type Config, isSettingName, settingsWith } from './settings.ts'
import { readSettingsFile, type SettingsFile } from './settings-file.ts'
import { BrokerRole } from './stored-role.ts'
import { checkTierSettings } from './tier-settings.ts'

/** Settings and options of the command line. */
export interface CommandLine {
  /** The values of setting flags, by setting name. */
  readonly flags: Readonly<Record<string, string>>
  /** Protocol modules in addition to the built-in ones. Default: none. */
  readonly moreModules?: readonly Module[] | undefined
  /** The path of the settings file given with `-c`. */
  readonly file: string | undefined
  /** Keys to ignore in the settings file. Default: none. */
  readonly leftOut?: readonly string[]
  readonly isInsecureOpen: boolean
  /** Whether `--temporary` is set: all protocols default to free ports, and logs go to stderr. Default: false. */
  readonly isTemporary?: boolean
  readonly environment: Readonly<Record<string, string | undefined>>
  /** The host name to use if `brokerName` is not set. Default: none, so that setting's own default applies. */
  readonly machine?: HostNameDefault | undefined
  /** Whether the process runs a broker. If not, warnings about broker settings are skipped. */
  readonly hasBroker?: boolean | ((rootDir: string) => boolean)
  /** Whether the command starts no broker, not even in another process. */
  readonly isNamesrvOnly?: boolean
  /** The operating system. Default: `process.platform`. */
  readonly platform?: string
}

interface ResolvedRole {
  /** The settings that the broker's role determines, such as `brokerId`. */
  readonly identity: Partial<Config>
  readonly role: BrokerRole | undefined
}

const NO_ROLE: ResolvedRole = { identity: {}, role: undefined }

const TEMPORARY_DEFAULTS = { protocols: ALL_PROTOCOLS, namesrvPort: '0', listenPort: '0', httpPort: '0' }

const NO_FILE: SettingsFile = { texts: {}, backslashes: {}, empty: [], places: {} }

/**
 * Reads the configuration from all its sources.
 * @throws MqError badSetting, storeTooNew
 */
export async function loadConfig(host: Host, line: CommandLine): Promise<LiveConfig> {
  const { disk, clock } = host
  const isWindows = (line.platform ?? process.platform) === 'win32'
  const { texts, ...written } = await loadSettingsFile(line)
  const kept = Object.entries(texts).filter(([name]) => !line.leftOut?.includes(name))
  const { isTemporary = false } = line
  const file: SettingsFile['texts'] = {
    ...(isTemporary && TEMPORARY_DEFAULTS),
    ...Object.fromEntries(kept),
    ...formerNullFolders(disk, written.empty),
  }
  const modules = [...builtIn, ...(line.moreModules ?? [])]
  const protocols = protocolsOf(modules)
  const table = settingsWith(protocols)
  const given: RawSettings = {
    table,
    flags: flagsOf(line),
    environment: environmentSettings(line.environment, host.log, table),
    runTime: {},
    file,
    ...written,
    paths: { file: line.file ?? '', 'run time': '' },
    isThere: (path) => disk.statSync(path) !== undefined,
    isWindows,
  }
  const rootDir = readSetting('storePathRootDir', given).value
  // The format is checked first, because a newer version may have written the store's settings files.
  checkStoreFormat(host, rootDir)
  const path = SETTINGS_FILE.pathIn(rootDir)
  const { changed: runTime, unused } = readDynamicSettings(disk, path, table)
  const paths = { ...given.paths, 'run time': path }
  const { config, sources } = readConfig({ ...given, runTime, paths }, host.log)
  warnOfNamesrvOverride(line, config.namesrvAddr, file.namesrvAddr, host.log)
  const isSet = (name: string): boolean => isSettingName(name, table) && sources.get(name) !== 'default'
  // The config is changed in place, because each copy of so many settings slows the start.
  Object.assign(config, portDefaultsOf(protocols, config, isSet, isTemporary), ownMemberOf(config, ownHosts))
  checkPortConflicts(protocols, config, isSet)
  checkBindAddress(config, line.isInsecureOpen, protocols)
  checkMetricsTarget(config)
  checkTierSettings(config)
  warnOfOpenProxyRange(config, host.log)
  const mayCreate = mayCreateTopics(config, isSet('autoCreateTopicEnable'), host.log)
  const unknown = Object.fromEntries(Object.entries(file).filter(([name]) => !isSettingName(name, table)))
  const brokerName = brokerNameFor({ disk, config, source: sources.get('brokerName'), machine: line.machine })
  const acceptOddPaths = acceptsOddPaths(host, config)
  // On some systems localhost resolves to ::1, which many clients do not try.
  const bindAddress = config.bindAddress === 'localhost' ? '127.0.0.1' : config.bindAddress
  const sizes = isWindows ? windowsFileSizes(disk, config, sources) : {}
  Object.assign(config, { brokerName })
  const { identity, role } = roleOf(host, config, line)
  return new LiveConfig({
    config: Object.assign(
      config,
      sizes,
      { bindAddress, autoCreateTopicEnable: mayCreate, acceptOddPaths },
      identity,
    ),
    modules,
    sources,
    disk,
    clock,
    path,
    unknown,
    changed: runTime,
    unused,
    unchanged: (name) => readSetting(name, given).value,
    role,
  })
}

function mayCreateTopics(config: Config, isSet: boolean, log: Logger): boolean {
  const isOpen = exposedProtocolsOf(config).length > 0
  const mayCreate = config.autoCreateTopicEnable && (!isOpen || isSet)
  if (isOpen && !mayCreate)
    log.info({}, 'autoCreateTopicEnable is off because other machines can reach the broker')
  return mayCreate
}

function acceptsOddPaths({ disk, log }: Host, config: Config): boolean {
  if (config.acceptOddPaths) return !areSeveralLogFolders(disk, config)
  const isOneFolder = isOneLogFolder(disk, config)
  if (isOneFolder) log.warn({ name: 'storePathCommitLog', path: config.storePathCommitLog }, ODD_PATH_USED)
  return isOneFolder
}

/**
 * Returns the flags. A standalone NameServer uses `--listen-port` as its port, unless `--namesrv-port` is given. The
 * environment variable is not mapped, because brokers often share the environment.
 */
function flagsOf({ flags, isNamesrvOnly }: CommandLine): CommandLine['flags'] {
  const { listenPort, ...others } = flags
  if (!isNamesrvOnly || listenPort === undefined || flags.namesrvPort !== undefined) return flags
  return { ...others, namesrvPort: listenPort }
}

/** Reads the settings file. In a NameServer-only file such as namesrv.conf, listenPort means namesrvPort. */
async function loadSettingsFile(line: CommandLine): Promise<SettingsFile> {
  const file = line.file === undefined ? NO_FILE : await readSettingsFile(line.file)
  const { listenPort, ...texts } = file.texts
  const isShared = Object.keys(texts).some((name) => /^(broker|namesrv(Addr|Port)$)/.test(name))
  if (!line.isNamesrvOnly || listenPort === undefined || isShared) return file
  const places = { ...file.places, namesrvPort: file.places.listenPort ?? '' }
  return { ...file, texts: { ...texts, namesrvPort: listenPort }, places }
}

/** Determines the broker's master or slave role. A Raft member stores none, as its group elects the leader. */
function roleOf({ disk, log }: Host, config: Config, { hasBroker = true }: CommandLine): ResolvedRole {
  if (!(typeof hasBroker === 'function' ? hasBroker(config.storePathRootDir) : hasBroker)) return NO_ROLE
  warnOfRaftSettings(config, log)
  if (config.enableDLegerCommitLog) return { identity: raftIdentityOf(config), role: undefined }
  const role = new BrokerRole(disk, config.storePathRootDir, config, log)
  return {
    identity: {
      ...role.current,
      ...brokerIdOf({ inSyncReplicas: config.inSyncReplicas, ...role.current }, log),
    },
    role,
  }
}

/** Warns if NAMESRV_ADDR overrides the file: it is often meant for clients, or left over from another cluster. */
function warnOfNamesrvOverride(
  { environment, file }: CommandLine,
  used: string,
  inFile: string | undefined,
  log: Logger,
): void {
  if (inFile === undefined || inFile === used || used !== environment.NAMESRV_ADDR) return
  log.warn(
    { namesrvAddr: used },
    `using the NameServers ${used} of the environment variable NAMESRV_ADDR, not ${inFile} in ${file}. To use those of the file, remove the variable`,
  )
}
