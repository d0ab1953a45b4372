import type { Authority } from '../auth/authority.ts'
import type { PlainAccount } from '../auth/plain-accounts.ts'
import type { Principal } from '../auth/principal.ts'
import { readFile } from '../base/atomic-file.ts'
import { MqError, messageOf } from '../base/errors.ts'
import type { Host, Timer } from '../base/host.ts'
import { runToEnd } from '../base/steps.ts'
import { WorkSlices } from '../base/work-slices.ts'
import { type DataVersion, nextDataVersion } from '../protocol/model/data-version.ts'
import type { AclChange, AclContent } from './plain-acl-content.ts'
import { EMPTY_ACCOUNT } from './plain-acl-format.ts'
import type { PlainAccountChange, PlainAclPort } from './requests/plain-acl-admin.ts'
import { replaceUserFileSync } from './user-file.ts'

const CHECK_INTERVAL_MS = 10_000

/** The YAML code, which is loaded only if ACL 1.0 accounts are used, because the parser would delay each start. */
type Yaml = typeof import('./plain-acl-split.ts') & typeof import('./plain-acl-edit.ts')

/** The file's bytes, and their parsed content. */
interface LoadedAclFile {
  readonly bytes: Buffer
  readonly content: AclContent
}

/**
 * plain_acl.yml, the accounts of RocketMQ's ACL 1.0. It is read again when it changes, and written
 * when requests change accounts; its comments are kept. An invalid file is logged, and the previous
 * accounts stay in use.
 */
export class PlainAclFile implements Authority, PlainAclPort {
  version: DataVersion
  readonly #host: Host
  readonly #path: string
  readonly #yaml: Yaml
  #loaded: LoadedAclFile
  #fileStamp: string
  /** The latest background reload of the file. Its result is discarded if another read starts meanwhile. */
  #reading = Promise.resolve()
  #readCount = 0
  #timer: Timer | undefined

  /** @throws MqError badSetting when the file is missing or invalid */
  static async open(host: Host, path: string): Promise<PlainAclFile> {
    const yaml = { ...(await import('./plain-acl-split.ts')), ...(await import('./plain-acl-edit.ts')) }
    return new PlainAclFile(host, path, yaml)
  }

  private constructor(host: Host, path: string, yaml: Yaml) {
    this.#host = host
    this.#path = path
    this.#yaml = yaml
    this.version = { counter: 0, stateVersion: 0, timestamp: host.clock.nowMs() }
    this.#fileStamp = this.#readStamp()
    this.#loaded = runToEnd(this.#read(undefined))
  }

  get accounts(): readonly PlainAccount[] {
    return this.#loaded.content.accounts.accounts
  }

  principal(accessKey: string): Principal | undefined {
    return this.#loaded.content.accounts.principal(accessKey)
  }

  put(accessKey: string, change: PlainAccountChange): void {
    this.#refresh()
    const known = this.accounts.find((account) => account.accessKey === accessKey)
    const given = Object.fromEntries(Object.entries(change).filter(([, value]) => value !== undefined))
    const account: PlainAccount = { ...EMPTY_ACCOUNT, ...known, ...given, accessKey }
    const { addAccount, changeAccount } = this.#yaml
    this.#write({
      index: known ? this.accounts.indexOf(known) : this.accounts.length,
      account,
      edit: (document, index) =>
        known
          ? changeAccount(document, index, { before: known, after: account })
          : addAccount(document, account),
    })
  }

  delete(accessKey: string): void {
    this.#refresh()
    const index = this.accounts.findIndex((account) => account.accessKey === accessKey)
    if (index < 0) throw new MqError('notFound', `account ${accessKey.slice(0, 100)} does not exist`)
    this.#write({ index, account: undefined, edit: this.#yaml.deleteAccount })
  }

  /** Starts to check the file for changes. */
  watch(): void {
    this.#timer = this.#host.clock.after(CHECK_INTERVAL_MS, () => {
      void this.reload()
      this.watch()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#readCount++
  }

  /** Reloads the file in time slices if it has changed. The previous accounts stay in use until that is done. */
  reload(): Promise<void> {
    const stamp = this.#readStamp()
    if (stamp !== this.#fileStamp) this.#reading = this.#readInSlices()
    this.#fileStamp = stamp
    return this.#reading
  }

  async #readInSlices(): Promise<void> {
    const { clock, log } = this.#host
    const readCount = ++this.#readCount
    const slices = new WorkSlices(clock)
    try {
      const steps = this.#read(this.#loaded)
      let step = steps.next()
      for (; !step.done; step = steps.next()) {
        if (slices.isDue(step.value)) await slices.pause()
        if (readCount !== this.#readCount) return
      }
      this.#loaded = step.value
      this.#bumpVersion()
      log.info({ path: this.#path, accounts: this.accounts.length }, 'accounts read again')
    } catch (error) {
      log.error({ error: messageOf(error) }, 'plain_acl.yml is invalid; keeping the previous accounts')
    }
  }

  /**
   * Reloads the file before an edit, because edits address accounts by their index.
   * @throws MqError badSetting if the file is invalid
   */
  #refresh(): void {
    this.#loaded = runToEnd(this.#read(this.#loaded))
    this.#fileStamp = this.#readStamp()
    this.#readCount++
  }

  #write(change: AclChange): void {
    const changed = this.#loaded.content.changed(change)
    replaceUserFileSync(this.#host.disk, this.#path, changed.bytes)
    this.#loaded = changed
    this.#fileStamp = this.#readStamp()
    this.#bumpVersion()
  }

  #bumpVersion(): void {
    this.version = nextDataVersion(this.version, this.#host.clock.nowMs())
  }

  *#read(known: LoadedAclFile | undefined): Generator<number, LoadedAclFile> {
    const bytes = this.#bytes()
    if (!bytes)
      throw new MqError(
        'badSetting',
        `aclEnable requires the accounts in ${this.#path}, which does not exist: create it or set plainAclFile`,
      )
    if (known?.bytes.equals(bytes)) return known
    const content = yield* this.#yaml.readAclContent(this.#path, bytes, this.#host.heapBytesMax)
    if (content.hasGlobalAddresses) {
      this.#host.log.warn(
        { path: this.#path },
        'globalWhiteRemoteAddresses has no effect: requests from all addresses must be signed',
      )
    }
    return { bytes, content }
  }

  #bytes(): Buffer | undefined {
    try {
      return readFile(this.#host.disk, this.#path)
    } catch (error) {
      throw new MqError('badSetting', `${this.#path} cannot be read: ${messageOf(error)}`, { cause: error })
    }
  }

  /** Returns the file's modification time and size as a string, to detect changes. */
  #readStamp(): string {
    try {
      const stat = this.#host.disk.statSync(this.#path)
      return stat ? `${stat.modifiedMs}:${stat.sizeBytes}` : 'missing'
    } catch (error) {
      // Use the error text in place of the file's time and size. The next read of the file throws the error.
      return messageOf(error)
    }
  }
}
