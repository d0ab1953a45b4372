import { dirname } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { PlainAccount } from '../auth/plain-accounts.ts'
import { readFile, replaceFileSync } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Disk, Host } from '../base/host.ts'
import { PlainAclFile } from './plain-acl-file.ts'
import type { SecuritySettings } from './security-settings.ts'

/**
 * Warns about RocketMQ account and user files that TernMQ does not read, until their contents are copied. The files
 * should stay, for a rollback to RocketMQ.
 * @param plainAcl the accounts that TernMQ has
 */
export async function warnOfUnreadRocketmqAccounts(
  host: Host,
  config: SecuritySettings & { readonly storePathRootDir: string },
  plainAcl: PlainAclFile | undefined,
): Promise<void> {
  const { disk, log } = host
  const { authenticationEnabled, plainAclFile, storePathRootDir } = config
  const aclDir = `${dirname(plainAclFile)}/acl`
  const files: string[] = []
  for (const name of plainAcl ? accountFilesIn(disk, aclDir) : [])
    if (!(await areAccountsCopied(host, `${aclDir}/${name}`, plainAcl?.accounts ?? []))) files.push(name)
  if (files.length > 0)
    log.warn(
      {},
      `the accounts in ${aclDir} (${files.join(', ')}) are not read. Copy them: ternmq acl copy-accounts ${aclDir} ${plainAclFile}`,
    )
  const usersDir = `${storePathRootDir}/config/users`
  // Warn even if one user is stored, as `initAuthenticationUser` creates one without any users being copied.
  if (
    authenticationEnabled &&
    namesIn(disk, usersDir).length > 0 &&
    storedUserCount(disk, storePathRootDir) <= 1
  )
    log.warn(
      {},
      `the RocketMQ users in ${usersDir} are not read. Copy them from a running RocketMQ broker: ` +
        'ternmq mqadmin copyUser -f <that broker> -t <this broker>, and the same with copyAcl (docs/migration/from-rocketmq.md)',
    )
}

/** Returns the number of TernMQ's ACL 2.0 users in a store, as of its last shutdown or later. */
export function storedUserCount(disk: Disk, rootDir: string): number {
  const text = readFile(disk, `${rootDir}/auth/config/users.json`)?.toString() ?? ''
  return text.match(/"sealedPassword"\s*:/g)?.length ?? 0
}

/** Whether all accounts of an ACL file are in `known`. False for an invalid file, which the copy command reports. */
async function areAccountsCopied(host: Host, path: string, known: readonly PlainAccount[]): Promise<boolean> {
  try {
    const { accounts } = await PlainAclFile.open(host, path)
    const keys = new Set(known.map(({ accessKey }) => accessKey))
    return accounts.every(({ accessKey }) => keys.has(accessKey))
  } catch (error) {
    if (error instanceof MqError) return false
    throw error
  }
}

/**
 * Adds the accounts from a folder's YAML files to plain_acl.yml, which is created if it is missing.
 * @returns the access keys of the added accounts
 * @throws MqError before any change, if a file is invalid or two accounts with one key differ
 */
export async function copyAccounts(host: Host, dir: string, path: string): Promise<string[]> {
  const { disk } = host
  const sources = accountFilesIn(disk, dir).map((name) => `${dir}/${name}`)
  if (sources.length === 0)
    throw new MqError('notFound', `${dir} has no .yml files: name RocketMQ's folder conf/acl`)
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
