import { createHash } from 'node:crypto'
import { readFile } from '../../../../../base/atomic-file.ts'
import { errnoOf, MqError, messageOf } from '../../../../../base/errors.ts'
import type { Disk } from '../../../../../base/host.ts'
import type { UserFile } from '../../../../../base/written/text.ts'
import { DEFAULT_VHOST } from '../../../../../protocol/catalogue/vhosts.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import { OPERATOR } from '../../../model/types/clients.ts'
import type { ManagementTarget } from '../items/target.ts'
import { importedDigest } from '../state/imported-digest.ts'
import {
  type Definitions,
  DefinitionsImport,
  hasUsers,
  readDefinitions,
  userNamesIn,
} from './definitions-import.ts'

const CATALOGUE_POLL_MS = 20

/** Imports `amqpDefinitionsFile` when a broker of this process first serves queues. */
export class StartupImport {
  readonly #path: string
  readonly #hasPort: () => boolean
  readonly #digest: string
  /** The parsed definitions files. Undefined after the import. */
  #files: readonly Definitions[] | undefined

  /** Reads the files. @throws MqError badSetting, so that the broker does not start with only `guest` */
  constructor(disk: Disk, path: string, usersMax: number, hasPort: () => boolean) {
    this.#hasPort = hasPort
    const files = filesAt(disk, path)
    this.#path = path
    this.#files = files.map(readDefinitions)
    const { size } = userNamesIn(this.#files)
    if (size > usersMax)
      throw new MqError(
        'badSetting',
        `amqpDefinitionsFile ${path} has ${size} users, but at most ${usersMax} are allowed (setting usersMax)`,
      )
    this.#digest = files
      .reduce((hash, { content }) => hash.update(content), createHash('sha256'))
      .digest('hex')
  }

  watch(target: ManagementTarget): void {
    const { host, queues } = target.broker
    if (this.#files?.some(hasUsers)) target.accounts.expectsUsers = true
    const serving = (isElected: boolean): void =>
      void this.#run(target, isElected).catch((error) =>
        host.log.error(
          { file: this.#path, error: messageOf(error) },
          'the import of definitions has stopped. Remove the cause, then restart or use ternmq definitions import',
        ),
      )
    queues.listen({ serving })
    if (queues.isServing) serving(false)
  }

  async #run(target: ManagementTarget, isElected: boolean): Promise<void> {
    const {
      catalogue,
      host: { log },
      scope,
    } = target.broker
    // Wait until the catalogue allows changes, because a store with imported data could no longer join it.
    while (!mayChange(target) && !scope.isClosed) await scope.sleep(CATALOGUE_POLL_MS)
    if (scope.isClosed) return
    // Import each file version once, so that a restart does not bring back items deleted cluster-wide.
    const isOnce = isElected || catalogue.isJoined
    const last = target.broker.feature(importedDigest)
    if (isOnce && last.get() === this.#digest) this.#files = undefined
    if (!this.#files) return
    // Without an AMQP port, create the virtual hosts on the group that has `/`, which clients can reach.
    const group = this.#hasPort()
      ? undefined
      : target.broker.feature(amqpModel).vhostDirectory.otherGroupOf(DEFAULT_VHOST)
    const { problems, taken } = await new DefinitionsImport(target, {
      by: undefined,
      actor: OPERATOR,
      group,
    }).run(this.#files)
    for (const { isFailure, item, reason } of problems)
      if (isFailure) log.error({ item, reason }, 'a definition was not imported')
      else log.warn({ item, reason }, 'definitions were imported with a warning')
    log.info({ file: this.#path, ...taken }, 'definitions imported')
    if (isOnce) last.set(this.#digest)
    this.#files = undefined
  }
}

function mayChange({ broker: { catalogue }, cluster: { clearance } }: ManagementTarget): boolean {
  return clearance.isCleared && (!catalogue.isJoined || catalogue.changes !== undefined)
}

function filesAt(disk: Disk, given: string): UserFile[] {
  const fault = (problem: string): MqError =>
    new MqError('badSetting', `amqpDefinitionsFile ${given} ${problem}`)
  try {
    const isFolder = disk.statSync(given)?.isDirectory
    const paths = isFolder
      ? disk
          .listSync(given)
          .filter((name) => /^[^.].*\.json$/i.test(name))
          .sort()
          .map((name) => `${given}/${name}`)
      : [given]
    if (paths.length === 0) throw fault('is a folder without .json files')
    return paths.map((path) => {
      const content = readFile(disk, path)
      if (!content) throw fault('does not exist')
      return { path, content, kind: 'badSetting' }
    })
  } catch (error) {
    throw errnoOf(error) ? fault(`cannot be read: ${messageOf(error)}`) : error
  }
}
