import type { YamlValue } from '../admin/formats/yaml/yaml-value.ts'
import { type PlainAccount, PlainAccounts } from '../auth/plain-accounts.ts'

/** The parsed content of plain_acl.yml. */
export interface PlainAcl {
  readonly accounts: PlainAccounts
  readonly hasGlobalAddresses: boolean
}

/** The default values for keys that an account omits. */
export const EMPTY_ACCOUNT: PlainAccount = {
  accessKey: '',
  secretKey: '',
  whiteRemoteAddress: '',
  admin: false,
  defaultTopicPerm: 'DENY',
  defaultGroupPerm: 'DENY',
  topicPerms: [],
  groupPerms: [],
}

/**
 * Parses plain_acl.yml. Refuses unknown keys, because a misspelt one could hide a DENY.
 * @throws MqError
 */
export function readPlainAcl(content: YamlValue): PlainAcl {
  // Allow `dataVersion`, which RocketMQ adds when it rewrites the file.
  const fields = content.fields(['accounts', 'globalWhiteRemoteAddresses', 'dataVersion'])
  const accounts = fields.accounts.list().map(readAccount)
  return {
    accounts: fields.accounts.check(() => new PlainAccounts(accounts)),
    hasGlobalAddresses: linesOf(fields.globalWhiteRemoteAddresses).length > 0,
  }
}

function readAccount(entry: YamlValue): PlainAccount {
  const fields = entry.fields(Object.keys(EMPTY_ACCOUNT) as (keyof PlainAccount)[])
  const account = {
    accessKey: fields.accessKey.text(),
    secretKey: fields.secretKey.text(),
    whiteRemoteAddress: fields.whiteRemoteAddress.given?.text() ?? EMPTY_ACCOUNT.whiteRemoteAddress,
    admin: fields.admin.given?.flag() ?? EMPTY_ACCOUNT.admin,
    defaultTopicPerm: fields.defaultTopicPerm.given?.text() ?? EMPTY_ACCOUNT.defaultTopicPerm,
    defaultGroupPerm: fields.defaultGroupPerm.given?.text() ?? EMPTY_ACCOUNT.defaultGroupPerm,
    topicPerms: linesOf(fields.topicPerms),
    groupPerms: linesOf(fields.groupPerms),
  }
  const { accessKey, secretKey } = account
  // Validate one value at a time, so that an error can name its line.
  const check = (value: YamlValue, part: Partial<PlainAccount>): unknown =>
    value.check(() => new PlainAccounts([{ ...EMPTY_ACCOUNT, accessKey, secretKey, ...part }]))
  check(entry, {})
  for (const key of ['whiteRemoteAddress', 'defaultTopicPerm', 'defaultGroupPerm'] as const)
    check(fields[key], { [key]: account[key] })
  for (const key of ['topicPerms', 'groupPerms'] as const)
    for (const line of fields[key].list()) if (line.given) check(line, { [key]: [line.text()] })
  return account
}

function linesOf(list: YamlValue): string[] {
  return list.list().flatMap((line) => line.given?.text() ?? [])
}
