import { createHash } from 'node:crypto'
import { DEVICE_FILES, type DeviceFileKind, readingDeviceFile } from '../../auth/devices/mosquitto-files.ts'
import { readFile } from '../../base/atomic-file.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { runToEnd, type StepRunner } from '../../base/steps.ts'
import type { WrittenFile } from '../../base/written/text.ts'
import type { Broker } from '../../broker/broker.ts'
import type { DeviceSettings } from './device-settings.ts'

const CLEARANCE_POLL_MS = 50
const SETTING_OF = { passwords: 'mqttPasswordFile', rules: 'mqttAclFile' } as const
const FLAG_OF = { passwords: '--password-file', rules: '--acl-file' } as const

/** Imports the password and ACL files of the settings whenever a broker of this process begins to lead. */
export class DeviceFiles {
  readonly #disk: Disk
  readonly #settings: DeviceSettings
  readonly #kinds: readonly DeviceFileKind[]

  /** @throws MqError badSetting if a file is missing or invalid */
  constructor({ disk, log }: Pick<Host, 'disk' | 'log'>, settings: DeviceSettings) {
    this.#disk = disk
    this.#settings = settings
    this.#kinds = DEVICE_FILES.filter((kind) => settings[SETTING_OF[kind]] !== '')
    for (const kind of this.#kinds) {
      const { entries, problems, warnings } = runToEnd(
        readingDeviceFile(kind, fileOf(this.#disk, this.#settings, kind)),
      )
      if (entries.size === 0) log.warn({}, `${SETTING_OF[kind]} is empty, so it allows nothing`)
      for (const reason of problems) log.error({ reason }, 'a device user is left out')
      for (const reason of warnings) log.warn({ reason }, `check this line of ${SETTING_OF[kind]}`)
    }
  }

  /** @param isCleared whether the broker knows that it is in no catalogue, or has caught up with it */
  watch(broker: Broker, isCleared: () => boolean): void {
    if (this.#kinds.length === 0) return
    const isReplica = broker.role.isSlave
    const { catalogue, scope } = broker
    const importAll = async (): Promise<void> => {
      while (!scope.isClosed && !(isCleared() && (catalogue.changes || !catalogue.isJoined)))
        await scope.sleep(CLEARANCE_POLL_MS)
      await Promise.all(this.#kinds.map((kind) => this.#import(broker, kind, isReplica)))
    }
    const serving = (): void => {
      broker.devices.startupImport = importAll()
    }
    broker.queues.listen({ serving })
    if (broker.queues.isServing) serving()
  }

  async #import(broker: Broker, kind: DeviceFileKind, isReplica: boolean): Promise<void> {
    try {
      await broker.devices.run((runner) => this.#importing(broker, runner, kind, isReplica))
    } catch (error) {
      if (broker.scope.isClosed) return
      const advice = `the import of ${SETTING_OF[kind]} has failed. Repeat it with ternmq device import`
      broker.host.log.error({ error: messageOf(error) }, advice)
    }
  }

  /** Reads the file again: a member that has run for long must not bring back the users of its start. */
  async #importing(
    { catalogue, devices, host }: Broker,
    runner: StepRunner,
    kind: DeviceFileKind,
    isReplica: boolean,
  ): Promise<void> {
    const file = fileOf(this.#disk, this.#settings, kind)
    const stamp = stampOf(this.#disk, file)
    const [digest = '', modifiedMs] = stamp.split(' ')
    const [lastDigest, lastMs, lastGroup, ...former] = devices[kind].fileStamp?.split(' ') ?? []
    if (digest === lastDigest) return
    if (catalogue.isJoined && lastDigest === '')
      throw new MqError(
        'badSetting',
        `${file.path} would replace the ${kind} that commands have set for the cluster`,
      )
    // a copy of an old file has a new time. Only the group with the newest file can have undone an edit
    const isOlder =
      Number(modifiedMs) < Number(lastMs) || (former.includes(digest) && lastGroup !== catalogue.group)
    if ((isReplica || catalogue.isJoined) && isOlder)
      throw new MqError(
        'badSetting',
        `${file.path} is older than the file that the group has imported. Update it`,
      )
    const { entries } = await runner.run(readingDeviceFile(kind, file))
    const deleted =
      kind === 'passwords' ? [...entries.keys()].filter((name) => devices[kind].wasDeleted(name)) : []
    for (const name of deleted) entries.delete(name)
    if (deleted.length > 0)
      host.log.warn(
        { user: deleted[0], count: deleted.length },
        'a start does not add device users that the cluster has deleted. Use ternmq device import for that',
      )
    const counts = await devices[kind].import(entries, { prunes: true, fileStamp: stamp, reach: 'here' })
    host.log.info({ file: file.path, ...counts }, `${SETTING_OF[kind]} imported`)
  }
}

/** @throws MqError invalidParameter if a file has these entries: its next import would undo the edit */
export function checkEditable(settings: DeviceSettings, kind: DeviceFileKind): void {
  const path = settings[SETTING_OF[kind]]
  if (path === '') return
  throw new MqError(
    'invalidParameter',
    `the ${kind} of devices come from ${SETTING_OF[kind]}. Edit that file on each member, and run: ternmq device import ${FLAG_OF[kind]} ${path}. To use commands instead, remove the setting and restart: the ${kind} stay`,
  )
}

/**
 * @returns the stamp of the file in the settings, if they name one
 * @throws MqError invalidParameter if that file has another content; badSetting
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

/** The digest of a file, and the time of its last change. */
function stampOf(disk: Disk, { content, path }: WrittenFile): string {
  return `${createHash('sha256').update(content).digest('hex')} ${Math.floor(disk.statSync(path)?.modifiedMs ?? 0)}`
}

function fileOf(disk: Disk, settings: DeviceSettings, kind: DeviceFileKind): WrittenFile {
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
