import { createHash } from 'node:crypto'
import { readFile } from '../../../../base/atomic-file.ts'
import { errnoOf, MqError, messageOf } from '../../../../base/errors.ts'
import type { Disk, Host, Logger } from '../../../../base/host.ts'
import { runToEnd, type StepRunner } from '../../../../base/steps.ts'
import type { UserFile } from '../../../../base/written/text.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { mqttModel } from '../mqtt-model.ts'
import type { DeviceSettings } from './device-settings.ts'
import type { DeviceTable } from './device-tables.ts'
import { DEVICE_FILES, type DeviceFile, type DeviceFileKind, readingDeviceFile } from './mosquitto-files.ts'

const CATALOGUE_POLL_MS = 50
const SETTING_OF = { passwords: 'mqttPasswordFile', rules: 'mqttAclFile' } as const
const FLAG_OF = { passwords: '--password-file', rules: '--acl-file' } as const

type ImportTrigger = Readonly<Record<'isReload' | 'isReplica', boolean>>

/** Imports the configured password and ACL files at each takeover by this process's broker, and at SIGHUP. */
export class DeviceFiles {
  readonly #disk: Disk
  readonly #settings: DeviceSettings
  readonly #log: Logger
  readonly #kinds: readonly DeviceFileKind[]
  /** The digest of each password or ACL file at this process's start or last import, to detect edits. */
  readonly #knownDigests = new Map<DeviceFileKind, string>()
  #reload: (() => void) | undefined

  /** @throws MqError badSetting if a file is missing or invalid */
  constructor({ disk, log }: Pick<Host, 'disk' | 'log'>, settings: DeviceSettings) {
    this.#disk = disk
    this.#log = log
    this.#settings = settings
    this.#kinds = DEVICE_FILES.filter((kind) => settings[SETTING_OF[kind]] !== '')
    for (const kind of this.#kinds) {
      const file = fileOf(disk, settings, kind)
      this.#logRemarks(kind, runToEnd(readingDeviceFile(kind, file)))
      this.#knownDigests.set(kind, digestOf(file))
    }
  }

  /** Imports the files that have changed. Does nothing before the broker is open, as its start imports them. */
  reload(): void {
    this.#reload?.()
  }

  /** Imports at each takeover. @param isCleared whether the broker is known to be in no catalogue, or has caught up */
  watch(broker: Broker, isCleared: () => boolean): void {
    if (this.#kinds.length === 0) return
    const isReplica = broker.role.isSlave
    const { catalogue, scope } = broker
    const importAll = async (isReload: boolean): Promise<void> => {
      while (!scope.isClosed && !(isCleared() && (catalogue.changes || !catalogue.isJoined)))
        await scope.sleep(CATALOGUE_POLL_MS)
      await Promise.all(this.#kinds.map((kind) => this.#import(broker, kind, { isReload, isReplica })))
    }
    const serving = (): void => {
      broker.feature(mqttModel).devices.startupImport = importAll(false)
    }
    this.#reload = () => {
      if (broker.queues.isServing) broker.feature(mqttModel).devices.startupImport = importAll(true)
      else this.#log.info({}, 'only a master or leader imports the files of MQTT; send SIGHUP there too')
    }
    broker.queues.listen({ serving })
    if (broker.queues.isServing) serving()
  }

  #logRemarks(kind: DeviceFileKind, { entries, problems, warnings }: DeviceFile): void {
    if (entries.size === 0) this.#log.warn({}, `${SETTING_OF[kind]} is empty, so it allows nothing`)
    for (const reason of problems) this.#log.error({ reason }, 'a device user is left out')
    for (const reason of warnings) this.#log.warn({ reason }, `check this line of ${SETTING_OF[kind]}`)
  }

  async #import(broker: Broker, kind: DeviceFileKind, occasion: ImportTrigger): Promise<void> {
    try {
      await broker.feature(mqttModel).devices.run((runner) => this.#importing(broker, runner, kind, occasion))
    } catch (error) {
      if (broker.scope.isClosed) return
      const advice = `the import of ${SETTING_OF[kind]} has failed. Repeat it with ternmq device import`
      broker.host.log.error({ error: messageOf(error) }, advice)
    }
  }

  /** Imports one file. It is read from disk again, because the content from the process's start may be outdated. */
  async #importing(
    broker: Broker,
    runner: StepRunner,
    kind: DeviceFileKind,
    { isReload, isReplica }: ImportTrigger,
  ): Promise<void> {
    const { host } = broker
    const { devices } = broker.feature(mqttModel)
    const file = fileOf(this.#disk, this.#settings, kind)
    const stamp = stampOf(this.#disk, file)
    const [digest = ''] = stamp.split(' ')
    const isLast = devices[kind].fileStamp?.startsWith(digest) === true
    // Treat SIGHUP as an explicit import only if the file has changed, because logrotate sends SIGHUP too.
    const isEdit = isReload && digest !== this.#knownDigests.get(kind)
    // Skip a file that is imported already, unless this is a reload and the file lists users that were deleted.
    if (
      isLast &&
      !(isReload && kind === 'passwords' && (await listsDeletedUser(devices.passwords, runner, file)))
    ) {
      this.#knownDigests.set(kind, digest)
      if (isReload) host.log.info({ file: file.path }, `${SETTING_OF[kind]} is imported already`)
      return
    }
    if (!isLast && !this.#mayReplace(broker, kind, stamp, { isEdit, isReplica })) return
    const read = await runner.run(readingDeviceFile(kind, file))
    const { entries } = read
    if (isReload) this.#logRemarks(kind, read)
    else if (kind === 'passwords') this.#leaveOutDeleted(devices.passwords, entries)
    const fileStamp = isLast ? undefined : stamp
    const counts = await devices[kind].import(entries, { prunes: true, fileStamp, reach: 'here' })
    this.#knownDigests.set(kind, digest)
    host.log.info({ file: file.path, ...counts }, `${SETTING_OF[kind]} imported`)
  }

  /** Whether a file may replace the imported one. @throws MqError badSetting if the operator must act */
  #mayReplace(
    broker: Broker,
    kind: DeviceFileKind,
    stamp: string,
    { isEdit, isReplica }: Record<'isEdit' | 'isReplica', boolean>,
  ): boolean {
    const { catalogue, host } = broker
    const { devices } = broker.feature(mqttModel)
    const path = this.#settings[SETTING_OF[kind]]
    const [digest = '', modifiedMs] = stamp.split(' ')
    const [lastDigest, lastMs, group, ...former] = devices[kind].fileStamp?.split(' ') ?? []
    if (catalogue.isJoined && lastDigest === '')
      throw new MqError(
        'badSetting',
        `${path} would replace the ${kind} that commands have set for the cluster`,
      )
    if ((isReplica || catalogue.isJoined) && Number(modifiedMs) < Number(lastMs))
      throw new MqError('badSetting', `${path} is older than the file that the group has imported. Update it`)
    // Refuse content that was imported and later replaced, unless it is an edit or this group imported last.
    if (isEdit || !former.includes(digest) || group === catalogue.group) return true
    const advice =
      'is skipped, because another group has replaced this content. That group or ternmq device import can bring it back'
    host.log.warn({ file: path, group }, `${SETTING_OF[kind]} ${advice}`)
    return false
  }

  #leaveOutDeleted(users: DeviceTable, entries: DeviceFile['entries']): void {
    const deleted = [...entries.keys()].filter((name) => users.wasDeleted(name))
    for (const name of deleted) entries.delete(name)
    if (deleted.length > 0)
      this.#log.warn(
        { user: deleted[0], count: deleted.length },
        'a start does not add device users that the cluster has deleted. Send SIGHUP, or use ternmq device import',
      )
  }
}

/** @throws MqError invalidParameter if these entries come from a file, whose next import would undo an edit */
export function checkEditable(settings: DeviceSettings, kind: DeviceFileKind): void {
  const path = settings[SETTING_OF[kind]]
  if (path === '') return
  throw new MqError(
    'invalidParameter',
    `the ${kind} of devices come from ${SETTING_OF[kind]}. Edit that file on each member, and send SIGHUP or run: ternmq device import ${FLAG_OF[kind]} ${path}. To use commands instead, remove the setting and restart: the ${kind} stay`,
  )
}

/**
 * Checks that `ternmq device import` does not conflict with a configured file.
 * @returns the stamp of the configured file, if there is one
 * @throws MqError invalidParameter if that file's content differs; badSetting
 */
export function checkImport(
  disk: Disk,
  settings: DeviceSettings,
  kind: DeviceFileKind,
  content: Buffer,
): string | undefined {
  const file = settings[SETTING_OF[kind]] === '' ? undefined : fileOf(disk, settings, kind)
  if (file?.content.equals(content)) return stampOf(disk, file)
  checkEditable(settings, kind)
  return undefined
}

async function listsDeletedUser(users: DeviceTable, runner: StepRunner, file: UserFile): Promise<boolean> {
  const { entries } = await runner.run(readingDeviceFile('passwords', file))
  return [...entries.keys()].some((name) => users.wasDeleted(name))
}

/** Returns a file's stamp: its digest and its modification time. */
function stampOf(disk: Disk, file: UserFile): string {
  return `${digestOf(file)} ${Math.floor(disk.statSync(file.path)?.modifiedMs ?? 0)}`
}

function digestOf({ content }: UserFile): string {
  return createHash('sha256').update(content).digest('hex')
}

function fileOf(disk: Disk, settings: DeviceSettings, kind: DeviceFileKind): UserFile {
  const path = settings[SETTING_OF[kind]]
  const title = `${SETTING_OF[kind]} ${path}`
  try {
    const content = readFile(disk, path)
    if (content) return { path, content, kind: 'badSetting' }
  } catch (cause) {
    if (!errnoOf(cause)) throw cause
    throw new MqError('badSetting', `${title} cannot be read: ${messageOf(cause)}`, { cause })
  }
  throw new MqError('badSetting', `${title} does not exist`)
}
