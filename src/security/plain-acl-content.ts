import { isDeepStrictEqual } from 'node:util'
import type { Document } from 'yaml'
import { readYaml, type YamlValue } from '../admin/formats/yaml/yaml-value.ts'
import type { PlainAccount, PlainAccounts } from '../auth/plain-accounts.ts'
import { MqError } from '../base/errors.ts'
import { textOf } from './plain-acl-edit.ts'
import { type PlainAcl, readPlainAcl } from './plain-acl-format.ts'

/** A change of one account. */
export interface AclChange {
  /** The account's index in the list. For a new account, the length of the list. */
  readonly index: number
  /** The account's new state, or undefined to delete the account. */
  readonly account: PlainAccount | undefined
  /** Applies the change to a YAML document that has the account at `index`. */
  edit(document: Document, index: number): void
}

/** The immutable, parsed content of plain_acl.yml. */
export interface AclContent extends PlainAcl {
  /**
   * Returns the content and the file's bytes after a change.
   * @throws MqError badSetting if the next start would refuse the result
   */
  changed(change: AclChange): { readonly content: AclContent; readonly bytes: Buffer }
}

export function parseAcl(path: string, content: Buffer): YamlValue {
  return readYaml({ path, content, kind: 'badSetting' })
}

/** A plain_acl.yml that is parsed as a whole, in one turn of the event loop. */
export class WholeAcl implements AclContent {
  readonly accounts: PlainAccounts
  readonly hasGlobalAddresses: boolean
  readonly #path: string
  readonly #bytes: Buffer

  /** @throws MqError badSetting */
  constructor(path: string, bytes: Buffer) {
    const { accounts, hasGlobalAddresses } = readPlainAcl(parseAcl(path, bytes))
    this.accounts = accounts
    this.hasGlobalAddresses = hasGlobalAddresses
    this.#path = path
    this.#bytes = bytes
  }

  changed({ account, edit, index }: AclChange): { content: WholeAcl; bytes: Buffer } {
    const expected = this.accounts.withAccountAt(index, account)
    const { document } = parseAcl(this.#path, this.#bytes)
    edit(document, index)
    const bytes = Buffer.from(textOf(document))
    const content = new WholeAcl(this.#path, bytes)
    if (isDeepStrictEqual(content.accounts.accounts, expected.accounts)) return { content, bytes }
    throw new MqError(
      'badSetting',
      `${this.#path} cannot be changed by a request, because its accounts are an alias: edit the file`,
    )
  }
}
