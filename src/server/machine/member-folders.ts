import { dirname } from 'node:path'
import type { Host } from '../../base/host.ts'
import { LockedDisk } from '../../base/locked-disk.ts'
import { foldersOf } from '../config/broker-config.ts'
import { REMOVED_FOLDER } from '../config/server-files.ts'
import type { Config } from '../config/settings.ts'
import { isInProcess, type MachineMember, type MachineState, saveMachineState } from './machine-state.ts'

/** Manages the folders of a machine's brokers. Each has one in the store root, and one in each commit log folder. */
export class MemberFolders {
  readonly #host: Pick<Host, 'clock' | 'disk' | 'log'>
  readonly #rootDir: string
  readonly #dirs: readonly string[]

  constructor(host: Pick<Host, 'clock' | 'disk' | 'log'>, config: Config) {
    const logs = [config.storePathCommitLog, config.readOnlyCommitLogStorePaths]
    this.#host = host
    this.#rootDir = config.storePathRootDir
    this.#dirs = [this.#rootDir, ...logs.flatMap((text) => foldersOf(config, text))]
  }

  readonly isEmpty = (folder: string): boolean =>
    this.#dirs.every((dir) =>
      this.#host.disk.listSync(`${dir}/${folder}`).every((name) => name === 'lost+found'),
    )

  save(state: MachineState): void {
    saveMachineState(this.#host.disk, this.#rootDir, state)
  }

  /**
   * Moves a stopped broker's folders to `removed/`, as they may hold the only copy of some messages.
   * @throws MqError storeLocked; the disk's error
   */
  async setAside(member: MachineMember): Promise<void> {
    const { clock, disk, log } = this.#host
    const { folder, group, name } = member
    // The in-process broker's folder stays, because it also holds the NameServer's and other brokers' files.
    if (isInProcess(member) || this.isEmpty(folder)) return
    await LockedDisk.checkUnlocked(disk, { rootDir: `${this.#rootDir}/${folder}` }, log)
    const label = [group, name, clock.nowMs()]
      .filter((part) => part !== '')
      .join('-')
      .replace(/[^\w.-]/g, '_')
    for (const dir of this.#dirs) {
      const [from, to] = [`${dir}/${folder}`, `${REMOVED_FOLDER.pathIn(dir)}/${label}`]
      if (!disk.statSync(from)) continue
      disk.mkdirSync(dirname(to))
      disk.syncDirSync(dir)
      disk.renameSync(from, to)
      for (const path of [to, from]) disk.syncDirSync(dirname(path))
      log.info(
        { group, folder: to },
        'the store of a removed member is kept. Delete it when you need the space',
      )
    }
  }
}
