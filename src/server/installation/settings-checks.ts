import { hostname } from 'node:os'
import { basename } from 'node:path'
import type { Host } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import { bindSettingOf } from '../../modules/contract/protocol.ts'
import { isNamesrvSetting } from '../../nameserver/namesrv-config.ts'
import { readConfig } from '../config/config.ts'
import { homeDir } from '../config/home-dir.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { loadConfig } from '../config/load-config.ts'
import { isSettingName } from '../config/settings.ts'
import type { SettingsFile } from '../config/settings-file.ts'
import { suggestSetting } from '../config/unsupported-settings.ts'
import { protocols } from '../protocols.ts'
import type { InstallationCheck } from './installation-check.ts'

/** Keys that identify the settings file of a RocketMQ program that TernMQ lacks, each with advice. */
const unsupportedPrograms = [
  {
    key: 'brokerConfigPaths',
    finding: 'is the file of a broker container, which TernMQ does not have',
    todo: 'check each file of brokerConfigPaths, and start a broker for each',
  },
  {
    key: 'controllerDLegerPeers',
    finding: 'is the file of a controller, which TernMQ does not have',
    todo: 'let the brokers elect their leader as a Raft group (enableDLegerCommitLog)',
  },
] as const

/** Ignored RocketMQ settings that users may rely on, each with what TernMQ does instead. */
const ignoredSettingEffects: Readonly<Record<string, string>> = {
  storePathConsumeQueue: 'queues are always in storePathRootDir',
  storePathIndex: 'the index is always in storePathRootDir',
  storeCheckpoint: 'the checkpoint is always in storePathRootDir',
  abortFile: 'this file is always in storePathRootDir',
  fetchNamesrvAddrByAddressServer: 'only the NameServers of namesrvAddr are used',
  allAckInSyncStateSet: 'inSyncReplicas decides how many brokers a send waits for',
}

/** Reports a settings file of a RocketMQ program that TernMQ does not have, and returns whether it is one. */
export function isForUnsupportedProgram(
  { file, report }: InstallationCheck,
  { texts }: SettingsFile,
): boolean {
  // A NameServer with an embedded controller still works without that controller.
  if (Object.hasOwn(texts, 'enableControllerInNamesrv')) return false
  const other = unsupportedPrograms.find(({ key }) => Object.hasOwn(texts, key))
  if (other) report('file', `${file} ${other.finding}`, other.todo)
  return other !== undefined
}

/** Whether a settings file is for a NameServer rather than a broker. If no key shows it, the file name decides. */
export function isNamesrvFile(file: string, { texts }: SettingsFile): boolean {
  const names = Object.keys(texts)
  if (names.some((name) => name.startsWith('broker'))) return false
  return names.includes('kvConfigPath') || /name_?s(rv|erver)/i.test(basename(file))
}

/**
 * Reports every refused or ignored key, whereas a real start stops at the first refusal.
 * @returns the remaining settings, with RocketMQ's store path. Undefined if they conflict
 */
export async function checkSettings(
  examination: InstallationCheck,
  written: SettingsFile,
): Promise<LiveConfig | undefined> {
  const { file, report } = examination
  const names = Object.keys(written.texts)
  const silent = examination.hostFor(() => undefined)
  const refused: string[] = []
  for (const name of names)
    if (
      !(await examination.attempt(`setting ${name}`, () =>
        validateSingleSetting(silent, file, written, name),
      ))
    )
      refused.push(name)
  const unknown = names.filter(
    (name) => !isSettingName(name) && !isNamesrvSetting(name) && !refused.includes(name),
  )
  report('settings', `${names.length - refused.length - unknown.length} of ${names.length} are used`)
  reportIgnored(examination, written, unknown)
  const isNamesrvOnly = isNamesrvFile(file, written)
  const { bindAddress, brokerIP1 = '', proxyProtocolAddresses, storePathRootDir } = written.texts
  const addresses = protocols
    .filter((protocol) => !written.texts[bindSettingOf(protocol)])
    .map(({ listener }) => written.texts[listener.addressSetting ?? ''])
  const flags = {
    ...(storePathRootDir === undefined && !isNamesrvOnly && { storePathRootDir: `${homeDir()}/store` }),
    // Avoid an error about a missing bindAddress here, because the network check reports it.
    ...(bindAddress === undefined &&
      proxyProtocolAddresses === undefined &&
      [brokerIP1, ...addresses.map((each = '') => each.replace(/^\[|\]?:\d+$/g, ''))].some(
        (host) => host !== '' && !isLoopback(host),
      ) && { bindAddress: '0.0.0.0' }),
  }
  const line = {
    ...{ file, flags, environment: {}, leftOut: [...refused, ...unknown], isInsecureOpen: true },
    ...{ isNamesrvOnly, hasBroker: !isNamesrvOnly, machine: { hostName: hostname(), isForNewStores: true } },
  }
  return (await examination.attempt('settings', (host) => loadConfig(host, line)))?.value
}

/**
 * Validates one setting of the file in isolation.
 * @throws MqError badSetting
 */
function validateSingleSetting({ disk, log }: Host, file: string, written: SettingsFile, name: string): void {
  const { backslashes, places, texts } = written
  const only = [name, 'acceptOddPaths'].flatMap((each) =>
    texts[each] === undefined ? [] : [[each, texts[each]]],
  )
  const given = {
    flags: {},
    environment: {},
    runTime: {},
    file: Object.fromEntries(only),
    backslashes,
    places,
  }
  const isThere = (path: string): boolean => disk.statSync(path) !== undefined
  readConfig({ ...given, isThere, paths: { file, 'run time': '' } }, log)
}

function reportIgnored(
  { report }: InstallationCheck,
  { texts }: SettingsFile,
  unknown: readonly string[],
): void {
  const harmless: string[] = []
  for (const name of unknown) {
    const effect =
      Object.hasOwn(ignoredSettingEffects, name) && texts[name] !== 'false'
        ? ignoredSettingEffects[name]
        : undefined
    const meant = suggestSetting(name)
    if (effect) report(`setting ${name}`, `is ignored: ${effect}`)
    else harmless.push(meant === undefined ? name : `${name} (did you mean ${meant}?)`)
  }
  if (harmless.length > 0) report('settings', `have no effect: ${harmless.join(', ')}`)
}
