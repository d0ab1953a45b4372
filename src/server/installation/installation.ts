import { dirname, join } from 'node:path'
import type { Report } from '../../admin/doctor/report.ts'
import { keyFiles } from '../../base/host/real/real-key-files.ts'
import type { Host } from '../../base/host.ts'
import { storedUserCount, warnOfUnreadRocketmqAccounts } from '../../security/foreign-accounts.ts'
import { PlainAclFile } from '../../security/plain-acl-file.ts'
import { TlsFiles } from '../../security/tls-files.ts'
import type { LiveConfig } from '../config/live-config.ts'
import type { Config } from '../config/settings.ts'
import { readSettingsFile } from '../config/settings-file.ts'
import { InstallationCheck } from './installation-check.ts'
import { checkPortsAreFree, checkReachability } from './network-checks.ts'
import { checkSettings, isForUnsupportedProgram, isNamesrvFile } from './settings-checks.ts'
import { checkStore } from './store-checks.ts'

/**
 * Reports what TernMQ would do if started with a RocketMQ settings file and its store. Read-only, so RocketMQ may be
 * running.
 * @throws MqError badSetting if the file cannot be read
 */
export async function examineInstallation(
  host: Host,
  { file, notify, report }: { file: string; report: Report; notify: (text: string) => void },
): Promise<void> {
  const examination = new InstallationCheck(host, file, report)
  const written = await readSettingsFile(file, '--from')
  if (isForUnsupportedProgram(examination, written)) return
  const config = await checkSettings(examination, written)
  if (!config) {
    report('other checks', 'need valid settings', 'run this command again after the corrections')
    return
  }
  const isNamesrv = isNamesrvFile(file, written)
  let hasMembers = false
  if (!isNamesrv) {
    reportIdentity(report, config)
    hasMembers = await checkStore(examination, config, notify)
    await checkUsers(examination, config)
  }
  checkReachability(examination, config, isNamesrv)
  await checkPortsAreFree(examination, config.values, isNamesrv)
  if (await examination.attempt('TLS', (each) => new TlsFiles(config.values, each, keyFiles())))
    reportTls(report, config.values)
  report('logs', 'go to standard output, not to ~/logs/rocketmqlogs')
  const namesrv = config.values.namesrvAddr === '' ? ' -n HOST:9876' : ''
  if (hasMembers) report('command', `ternmq start -c ${file}, with the options of its last start`)
  else report('command', isNamesrv ? `ternmq mqnamesrv -c ${file}` : `ternmq mqbroker -c ${file}${namesrv}`)
}

function reportIdentity(report: Report, { sources, values }: LiveConfig): void {
  const { brokerClusterName, brokerId, brokerName, brokerRole, dLegerGroup, dLegerSelfId, namesrvAddr } =
    values
  const origin = sources.get('brokerName') === 'default' ? '. The file has no brokerName' : ''
  report('name', `${brokerName} in cluster ${brokerClusterName}${origin}`)
  report(
    'role',
    values.enableDLegerCommitLog
      ? `member ${dLegerSelfId} of the Raft group ${dLegerGroup}. All its members must be TernMQ brokers`
      : `${brokerRole} with id ${brokerId}. Its ${brokerRole === 'SLAVE' ? 'master' : 'slaves'} may run RocketMQ or TernMQ`,
  )
  report('NameServers', namesrvAddr || 'the file has none: add -n HOST:9876 to the command, as with RocketMQ')
}

async function checkUsers(examination: InstallationCheck, { sources, values }: LiveConfig): Promise<void> {
  const { file, report } = examination
  const { aclEnable, authenticationEnabled } = values
  // Look beside the settings file, because RocketMQ keeps plain_acl.yml in the same conf folder.
  const beside = join(dirname(file), 'plain_acl.yml')
  const { disk } = examination.hostFor(() => undefined)
  const isBeside =
    aclEnable &&
    sources.get('plainAclFile') === 'default' &&
    !disk.statSync(values.plainAclFile) &&
    disk.statSync(beside)
  if (isBeside)
    report(
      'users',
      `the accounts are in ${beside}, but TernMQ would look for ${values.plainAclFile} in the current folder`,
      `add plainAclFile=${beside} to ${file}`,
    )
  const plainAclFile = isBeside ? beside : values.plainAclFile
  const opened = await examination.attempt('users', async (host) =>
    aclEnable ? PlainAclFile.open(host, plainAclFile) : undefined,
  )
  if (opened?.value) report('users', `ACL 1.0 accounts in ${plainAclFile}: ${opened.value.accounts.length}`)
  await examination.attempt('users', (host) =>
    warnOfUnreadRocketmqAccounts(host, { ...values, plainAclFile }, opened?.value),
  )
  if (values.identityFile !== '') {
    const { readIdentityFile } = await import('../../security/identity/identity-file.ts')
    const read = await examination.attempt('tokens', async () => readIdentityFile(disk, values.identityFile))
    if (read?.value) report('tokens', `issuers in ${values.identityFile}: ${read.value.issuers.length}`)
  }
  if (authenticationEnabled) reportUsers(report, values, storedUserCount(disk, values.storePathRootDir))
  else if (!aclEnable) report('users', 'none are needed: authentication is off')
}

function reportUsers(
  report: Report,
  { aclEnable, initAuthenticationUser }: Config,
  storedCount: number,
): void {
  if (storedCount > 0) report('users', `ACL 2.0 users that TernMQ has in the store: ${storedCount}`)
  else if (initAuthenticationUser !== '')
    report('users', 'TernMQ begins with the super user of initAuthenticationUser')
  else if (!aclEnable)
    report(
      'users',
      'authentication is on without a first user, so all clients are refused',
      'set initAuthenticationUser',
    )
}

function reportTls(report: Report, { tlsServerCertPath, tlsServerMode }: Config): void {
  report(
    'TLS',
    tlsServerCertPath === '' || tlsServerMode === 'disabled'
      ? 'is off. TernMQ reads no options of the JVM: if RocketMQ has a tls.properties, copy its lines into the settings file'
      : `${tlsServerMode}, with ${tlsServerCertPath}`,
  )
}
