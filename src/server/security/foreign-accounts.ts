import { dirname } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { PlainAccount } from '../../auth/plain-accounts.ts'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import type { Config } from '../config/settings.ts'
import { PlainAclFile } from './plain-acl-file.ts'

/** Warns of accounts and users that RocketMQ would read, and TernMQ does not. */
export function warnOfForeignAccounts({ disk, log }: Host, config: Config): void {
  const { aclEnable, authenticationEnabled, plainAclFile, storePathRootDir } = config
  const aclDir = `${dirname(plainAclFile)}/acl`
  const files = aclEnable ? accountFilesIn(disk, aclDir) : []
  if (files.length > 0)
    log.warn(
      {},
      `the accounts in ${aclDir} (${files.join(', ')}) are not read. Copy them: ` +
        `ternmq acl copy-accounts ${aclDir} ${plainAclFile}. Then move that folder away`,
    )
  const usersDir = `${storePathRootDir}/config/users`
  if (authenticationEnabled && namesIn(disk, usersDir).length > 0)
    log.warn(
      {},
      `the users of RocketMQ in ${usersDir} are not read. Copy them from a running broker of RocketMQ: ` +
        'ternmq mqadmin copyUser -f <that broker> -t <this broker>, and the same with copyAcl. Then move that folder away',
    )
}

/**
 * Adds the accounts of the files in a folder to plain_acl.yml, which is created if it is missing.
 * @returns the access keys of those that it did not have
 * @throws MqError before any change, if a file is invalid or two accounts with one key differ
 */
export async function copyAccounts(host: Host, dir: string, path: string): Promise<string[]> {
  const { disk } = host
  const sources = accountFilesIn(disk, dir).map((name) => `${dir}/${name}`)
  if (sources.length === 0)
    throw new MqError('notFound', `${dir} has no .yml files: name the folder conf/acl of RocketMQ`)
  const isThere = disk.statSync(path) !== undefined
  const found = new Map<string, { readonly account: PlainAccount; readonly source: string }>()
  for (const source of isThere ? [path, ...sources] : sources)
    for (const account of (await PlainAclFile.open(host, source)).accounts) {
      const first = found.get(account.accessKey) ?? { account, source }
      if (!isDeepStrictEqual(first.account, account))
        throw new MqError(
          'badSetting',
          `account ${account.accessKey} differs in ${first.source} and ${source}: remove it from one of them`,
        )
      found.set(account.accessKey, first)
    }
  if (!isThere) replaceFileSync(disk, path, Buffer.from('accounts:\n'))
  const target = await PlainAclFile.open(host, path)
  const added = [...found.values()].filter(({ source }) => source !== path).map(({ account }) => account)
  for (const account of added) target.put(account.accessKey, account)
  return added.map(({ accessKey }) => accessKey)
}

function accountFilesIn(disk: Disk, dir: string): string[] {
  return namesIn(disk, dir).filter((name) => /\.ya?ml$/.test(name))
}

function namesIn(disk: Disk, dir: string): string[] {
  return disk.statSync(dir)?.isDirectory ? disk.listSync(dir) : []
}
