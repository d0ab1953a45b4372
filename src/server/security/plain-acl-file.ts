import { isDeepStrictEqual } from 'node:util'
import type { Document } from 'yaml'
import type { YamlValue } from '../../admin/yaml/yaml-value.ts'
import type { Authority, Principal } from '../../auth/authority.ts'
import { type PlainAccount, PlainAccounts } from '../../auth/plain-accounts.ts'
import { readFile } from '../../base/atomic-file.ts'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { PlainAccountChange, PlainAclPort } from '../../gateways/rocketmq/admin/plain-acl-admin.ts'
import { type DataVersion, nextDataVersion } from '../../protocol/model/data-version.ts'
import { EMPTY_ACCOUNT, readPlainAcl } from './plain-acl-format.ts'
import { replaceUserFileSync } from './user-file.ts'

const CHECK_INTERVAL_MS = 10_000

/** Loaded only if there are accounts: the parser would delay each start. */
type Yaml = Pick<typeof import('../../admin/yaml/yaml-value.ts'), 'readYaml'> &
  typeof import('./plain-acl-edit.ts')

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
  #accounts: PlainAccounts
  #stamp: string
  #timer: Timer | undefined

  /** @throws MqError badSetting when the file is missing or invalid */
  static async open(host: Host, path: string): Promise<PlainAclFile> {
    const { readYaml } = await import('../../admin/yaml/yaml-value.ts')
    return new PlainAclFile(host, path, { readYaml, ...(await import('./plain-acl-edit.ts')) })
  }

  private constructor(host: Host, path: string, yaml: Yaml) {
    this.#host = host
    this.#path = path
    this.#yaml = yaml
    this.version = { counter: 0, stateVersion: 0, timestamp: host.clock.nowMs() }
    this.#stamp = this.#readStamp()
    this.#accounts = this.#read()
  }

  get accounts(): readonly PlainAccount[] {
    return this.#accounts.accounts
  }

  principal(accessKey: string): Principal | undefined {
    return this.#accounts.principal(accessKey)
  }

  put(accessKey: string, change: PlainAccountChange): void {
    this.#refresh()
    const known = this.accounts.find((account) => account.accessKey === accessKey)
    const given = Object.fromEntries(Object.entries(change).filter(([, value]) => value !== undefined))
    const account: PlainAccount = { ...EMPTY_ACCOUNT, ...known, ...given, accessKey }
    if (!known) {
      this.#write([...this.accounts, account], (document) => this.#yaml.addAccount(document, account))
      return
    }
    const index = this.accounts.indexOf(known)
    this.#write(
      this.accounts.map((other) => (other === known ? account : other)),
      (document) => this.#yaml.changeAccount(document, index, { before: known, after: account }),
    )
  }

  delete(accessKey: string): void {
    this.#refresh()
    const index = this.accounts.findIndex((account) => account.accessKey === accessKey)
    if (index < 0) throw new MqError('notFound', `account ${accessKey.slice(0, 100)} does not exist`)
    this.#write(
      this.accounts.filter((_, other) => other !== index),
      (document) => this.#yaml.deleteAccount(document, index),
    )
  }

  /** Starts to check the file for changes. */
  watch(): void {
    this.#timer = this.#host.clock.after(CHECK_INTERVAL_MS, () => {
      this.reload()
      this.watch()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Reads the file if it has changed. */
  reload(): void {
    const stamp = this.#readStamp()
    if (stamp === this.#stamp) return
    this.#stamp = stamp
    const { log } = this.#host
    try {
      this.#accounts = this.#read()
      this.#changed()
      log.info({ path: this.#path, accounts: this.accounts.length }, 'accounts read again')
    } catch (error) {
      log.error({ error: messageOf(error) }, 'plain_acl.yml is invalid; keeping the previous accounts')
    }
  }

  /**
   * Reads the file before a change, as accounts are found by their index in it.
   * @throws MqError badSetting when it is invalid
   */
  #refresh(): void {
    this.#accounts = this.#read()
    this.#stamp = this.#readStamp()
  }

  #write(accounts: readonly PlainAccount[], change: (document: Document) => void): void {
    // refuses what would be refused at the next start
    const changed = new PlainAccounts(accounts)
    const { document } = this.#parse()
    change(document)
    const content = Buffer.from(this.#yaml.textOf(document))
    if (!isDeepStrictEqual(readPlainAcl(this.#parse(content)).accounts.accounts, accounts))
      throw new MqError(
        'badSetting',
        `${this.#path} cannot be changed by a request, because its accounts are an alias: edit the file`,
      )
    replaceUserFileSync(this.#host.disk, this.#path, content)
    this.#accounts = changed
    this.#stamp = this.#readStamp()
    this.#changed()
  }

  #changed(): void {
    this.version = nextDataVersion(this.version, this.#host.clock.nowMs())
  }

  #read(): PlainAccounts {
    const { accounts, hasGlobalAddresses } = readPlainAcl(this.#parse())
    if (hasGlobalAddresses) {
      this.#host.log.warn(
        { path: this.#path },
        'globalWhiteRemoteAddresses has no effect: requests from all addresses must be signed',
      )
    }
    return accounts
  }

  #parse(content: Buffer | undefined = this.#content()): YamlValue {
    if (!content)
      throw new MqError(
        'badSetting',
        `aclEnable requires the accounts in ${this.#path}, which does not exist: create it or set plainAclFile`,
      )
    return this.#yaml.readYaml({ path: this.#path, content, kind: 'badSetting' })
  }

  #content(): Buffer | undefined {
    try {
      return readFile(this.#host.disk, this.#path)
    } catch (error) {
      throw new MqError('badSetting', `${this.#path} cannot be read: ${messageOf(error)}`, { cause: error })
    }
  }

  /** A text that changes when the file does. */
  #readStamp(): string {
    try {
      const stat = this.#host.disk.statSync(this.#path)
      return stat ? `${stat.modifiedMs}:${stat.sizeBytes}` : 'missing'
    } catch (error) {
      // the next read of the file throws the error
      return messageOf(error)
    }
  }
}
