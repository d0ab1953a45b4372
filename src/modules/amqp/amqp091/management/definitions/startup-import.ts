import { createHash } from 'node:crypto'
import { readFile } from '../../../../../base/atomic-file.ts'
import { errnoOf, MqError, messageOf } from '../../../../../base/errors.ts'
import type { Disk } from '../../../../../base/host.ts'
import type { WrittenFile } from '../../../../../base/written/text.ts'
import { DEFAULT_HOST } from '../../../../../protocol/catalogue/hosts.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import { OPERATOR } from '../../../model/types/clients.ts'
import type { Target } from '../items/target.ts'
import { importedDigest } from '../state/imported-digest.ts'
import {
  type Definitions,
  DefinitionsImport,
  hasUsers,
  readDefinitions,
  userNamesIn,
} from './definitions-import.ts'

const CLEARANCE_POLL_MS = 20

/** Imports `amqpDefinitionsFile` when a broker of this process first serves queues. */
export class StartupImport {
  readonly #path: string
  readonly #hasPort: () => boolean
  readonly #digest: string
  /** Undefined after the import. */
  #files: readonly Definitions[] | undefined

  /** @throws MqError badSetting, so that the broker does not start with guest in place of the file's users */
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

  watch(target: Target): void {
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

  async #run(target: Target, isElected: boolean): Promise<void> {
    const {
      catalogue,
      host: { log },
      scope,
    } = target.broker
    // a new store that imports first could not join any more
    while (!mayChange(target) && !scope.isClosed) await scope.sleep(CLEARANCE_POLL_MS)
    if (scope.isClosed) return
    // the start of one broker must not bring back what was deleted for all
    const isOnce = isElected || catalogue.isJoined
    const last = target.broker.feature(importedDigest)
    if (isOnce && last.get() === this.#digest) this.#files = undefined
    if (!this.#files) return
    // all shards read the same file, and the faster one must not get the hosts
    const group = this.#hasPort()
      ? undefined
      : target.broker.feature(amqpModel).hostDirectory.elsewhere(DEFAULT_HOST)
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

function mayChange({ broker: { catalogue }, cluster: { clearance } }: Target): boolean {
  return clearance.isCleared && (!catalogue.isJoined || catalogue.changes !== undefined)
}

function filesAt(disk: Disk, given: string): WrittenFile[] {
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
