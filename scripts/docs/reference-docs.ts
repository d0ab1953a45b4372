import { type ErrorKind, errorKinds } from '#ternmq/base/errors.ts'
import { responseCodeName } from '#ternmq/protocol/frame/response-code.ts'
import { responseCodeOf } from '#ternmq/remoting/response-code-of.ts'
import { environmentName, flagName } from '#ternmq/server/config/config.ts'
import {
  mainSettings,
  type SettingName,
  settingHeadings,
  settingNames,
  settingOf,
} from '#ternmq/server/config/settings.ts'
import { unsupportedSettingNames } from '#ternmq/server/config/unsupported-settings.ts'

const SETTINGS_HEAD = ['| setting | default | values | at run time | effect |', '|---|---|---|---|---|']

/** Returns docs/reference/settings.md: the main settings first, then all others by heading. */
export function settingsDoc(): string {
  const example = 'mappedFileSizeCommitLog'
  return [
    '# Settings',
    '',
    'These are the settings that most operators need. The tables below list the others. `ternmq start --help` shows the same settings, `--help-all` all of them.',
    '',
    ...SETTINGS_HEAD,
    ...settingNames.filter((name) => mainSettings.has(name)).map(settingRow),
    '',
    '"At run time" means that `ternmq broker set <name> <value>` changes the setting of a running broker.',
    '',
    '## How to set them',
    '',
    'The first of these places that has a value is used:',
    '',
    `1. flag: \`--${flagName(example)} 1073741824\``,
    `2. environment: \`${environmentName(example)}=1073741824\`; also \`NAMESRV_ADDR\` for \`namesrvAddr\``,
    '3. value that was changed at run time (`<store>/config/dynamic.json`)',
    `4. file given with \`-c\`: \`${example}=1073741824\`. A file that ends in \`.yaml\`, \`.yml\` or \`.json\` is read as YAML`,
    '5. default',
    '',
    'Settings that RocketMQ has too have the same names there. An unknown key in the file causes a warning and has no effect, unless it looks like a setting for security or for the place of the data: that is refused. With an unknown flag or an invalid value, the broker does not start. Quotes around a value are removed. A YAML key without a value is ignored, but a setting for security is refused. [Files](files.md) has the rules for encodings and values.',
    '',
    '`ternmq broker -c broker.conf --print-config` prints the settings that would be used.',
    '',
    '## Changes at run time',
    '',
    '`ternmq broker set` and `ternmq namesrv set` (`updateBrokerConfig` and `updateNamesrvConfig` of mqadmin) apply all keys of a request or none. The changes survive a restart.',
    '',
    'A key that TernMQ does not know is stored and shown, but has no effect, not even in a later version that knows it. `ternmq broker config` marks such keys, and other tools find their names in `settingsWithoutEffect`. An empty value removes one. A server keeps at most 512 of them, with values of up to 1,024 characters, and no value that may be a secret. A broker refuses the unknown keys that it refuses in a file.',
    '',
    '## Existing stores',
    '',
    'After a change of settings, the broker either uses all messages in `storePathRootDir`, or refuses to start and changes nothing. The error names what was found.',
    '',
    '| setting | effect on a start |',
    '|---|---|',
    '| several folders in `storePathCommitLog`, or older ones in `readOnlyCommitLogStorePaths` | all are used, as in RocketMQ |',
    '| another `mappedFileSizeConsumeQueue`, `maxHashSlotNum` or `maxIndexNum` than before | queues and key index keep their sizes, also in new files |',
    '| `mapedFileSize...`, as up to RocketMQ 4.3 | read as `mappedFileSize...` |',
    '| a new `storePathRootDir` with a log that was in use | refused. `acceptLostLog` starts without groups and offsets, and creates the topics again |',
    '| no `storePathRootDir` | uses `./data`. A warning names the RocketMQ store in `~/store`, if there is one |',
    '| an empty folder directly above a store, or in it | starts a new store. A warning names the other one |',
    '| another `mappedFileSizeCommitLog` than before | refused |',
    '| a folder without the log, or with a part of it: a wrong path, a disk that is not mounted | refused. `acceptLostLog` starts without these messages |',
    '| fewer `--shards` than have messages | refused. `acceptFewerShards` leaves the others out; `--shards auto` uses all |',
    '| a path with a trailing comment, a variable, a placeholder, `~`, unusual quotes or a single backslash | refused. `acceptOddPaths` uses the path unchanged |',
    `| ${unsupportedSettingNames.map((name) => `\`${name}\``).join(', ')}, if they change the place or format of data or who is the master, and stores written with them | refused |`,
    '',
    'Before the first start on a RocketMQ store, check that all disks of its log are mounted: TernMQ cannot always detect that its oldest files are missing. A warning names folders without files.',
    ...otherSettings(),
    '',
  ].join('\n')
}

/** Returns a table for each heading with the settings that are not in the first table. */
function otherSettings(): string[] {
  const rowsByHeading = new Map<string, string[]>()
  let heading = ''
  for (const name of settingNames) {
    heading = settingHeadings[name] ?? heading
    if (mainSettings.has(name)) continue
    rowsByHeading.set(heading, [...(rowsByHeading.get(heading) ?? []), settingRow(name)])
  }
  return [...rowsByHeading].flatMap(([title, rows]) => ['', `## ${title}`, '', ...SETTINGS_HEAD, ...rows])
}

function settingRow(name: SettingName): string {
  const { about, bounds, fallback, isDynamic } = settingOf(name)
  const initial = fallback === '' ? '(empty)' : `\`${String(fallback)}\``
  return `| \`${name}\` | ${initial} | ${cell(bounds)} | ${isDynamic ? 'yes' : ''} | ${cell(about)} |`
}

/** Returns docs/reference/errors.md: each kind of error with its response code. */
export function errorsDoc(): string {
  const rows = Object.entries(errorKinds).map(([kind, about]) => {
    const code = responseCodeOf(kind as ErrorKind)
    return `| \`${kind}\` | ${code} ${responseCodeName(code) ?? ''} | ${cell(about)} |`
  })
  return [
    '# Errors',
    '',
    'Each expected error has a kind, and RocketMQ clients get it as a response code. The text of the error names the setting, topic or value that caused it.',
    '',
    '| kind | response code | meaning |',
    '|---|---|---|',
    ...rows,
    '',
  ].join('\n')
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|')
}
