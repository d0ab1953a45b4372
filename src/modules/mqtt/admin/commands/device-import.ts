import { flag, text } from '../../../../admin/option.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { type Row, table, type Verb, type VerbContext, verb } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { runToEnd } from '../../../../base/steps.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'
import { rulesIn } from '../../model/devices/device-rules.ts'
import {
  type DeviceFile,
  type DeviceFileKind,
  readingDeviceFile,
} from '../../model/devices/mosquitto-files.ts'
import { deviceCalls } from '../calls.ts'
import { brokerOptions, brokersToChange, versionRequirement } from './device-calls.ts'

/** The size limit of an imported file, which must fit into the body of one request frame. */
const FILE_MIB_MAX = 15

interface CheckedFile extends DeviceFile {
  readonly kind: DeviceFileKind
  readonly path: string
  readonly content: Buffer
}

export const deviceImport: Verb = verb('device', 'import', {
  about: "import Mosquitto's password and ACL files",
  needs: versionRequirement,
  options: {
    passwordFile: text('path', 'adds its users, and replaces their passwords'),
    aclFile: text('path', 'replaces all rules'),
    prune: flag('delete the device users that the password file lacks'),
    dryRun: flag('only show what the files contain; needs no broker'),
    ...brokerOptions,
  },
  worksOffline: ({ dryRun }) => dryRun,
  async run(context, { aclFile, dryRun, passwordFile, prune, ...choice }) {
    // Import the ACL rules before the users, so that no new user can connect without its rules.
    const files = [
      ...readCheckedFile(context, 'rules', aclFile),
      ...readCheckedFile(context, 'passwords', passwordFile),
    ]
    if (files.length === 0) throw new MqError('invalidParameter', 'Give --password-file, --acl-file or both.')
    const leftOut = files.flatMap(({ problems }) => problems).length
    const failure = leftOut > 0 ? `${countText(leftOut, 'line')} could not be imported.` : undefined
    if (dryRun) return { ...table(files.flatMap(contentRows)), failure }
    if (failure && prune) throw new MqError('invalidParameter', `${failure} Nothing was changed.`)
    const rows: Row[] = []
    for (const { address, brokerName: broker } of await brokersToChange(context, choice))
      for (const { content, entries, kind, path } of files) {
        const fields = { kind, prune: prune || kind === 'rules' }
        const { body } = await context.cluster.broker(
          address,
          deviceCalls.TERN_IMPORT_DEVICES,
          fields,
          content,
        )
        rows.push({ broker, file: path, entries: entries.size, ...decodeJsonReport<Row>(body) })
      }
    return { ...table(rows), failure }
  },
})

function readCheckedFile(
  context: VerbContext,
  kind: DeviceFileKind,
  path: string | undefined,
): CheckedFile[] {
  if (path === undefined) return []
  const written = context.readFile(path)
  if (written.content.length > FILE_MIB_MAX * 2 ** 20)
    throw new MqError(
      'invalidParameter',
      `${path} exceeds ${FILE_MIB_MAX} MiB. Use mqttPasswordFile or mqttAclFile.`,
    )
  const file = runToEnd(readingDeviceFile(kind, written))
  if (file.entries.size === 0) throw new MqError('invalidParameter', `${path} contains no ${kind}.`)
  for (const remark of [...file.problems, ...file.warnings]) context.warn(remark)
  return [{ ...file, kind, path, content: written.content }]
}

function contentRows({ entries, kind }: CheckedFile): Row[] {
  return [...entries].flatMap(([name, stored]): Row[] =>
    kind === 'rules'
      ? rulesIn(stored).map((rule) => ({ clients: name, ...rule }))
      : [{ clients: `user ${name}`, access: 'login', filter: '' }],
  )
}
