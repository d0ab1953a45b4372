import { dirname } from 'node:path'
import type { Host } from '../../base/host.ts'
import type { Config } from '../config/settings.ts'

/** Warns of accounts and users that RocketMQ would read, and TernMQ does not. */
export function warnOfForeignAccounts({ disk, log }: Host, config: Config): void {
  const { aclEnable, authenticationEnabled, plainAclFile, storePathRootDir } = config
  const namesIn = (dir: string): string[] => (disk.statSync(dir)?.isDirectory ? disk.listSync(dir) : [])
  const aclDir = `${dirname(plainAclFile)}/acl`
  const files = aclEnable ? namesIn(aclDir).filter((name) => /\.ya?ml$/.test(name)) : []
  if (files.length > 0)
    log.warn(
      {},
      `the accounts in ${aclDir} (${files.join(', ')}) are not read: add them to the list in ${plainAclFile}`,
    )
  const usersDir = `${storePathRootDir}/config/users`
  if (authenticationEnabled && namesIn(usersDir).length > 0)
    log.warn(
      {},
      `the users of RocketMQ in ${usersDir} are not read. Copy them from a running broker of RocketMQ: ` +
        'ternmq mqadmin copyUser -f <that broker> -t <this broker>, and the same with copyAcl. Then move that folder away',
    )
}
