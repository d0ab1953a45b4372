import { requiredInteger } from '../../admin/option.ts'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { AccessRules } from '../../dashboard/access/http-requester.ts'
import { environmentName, readConfig } from '../config/config.ts'
import { type Config, type SettingName, settingOf } from '../config/settings.ts'
import { accessRulesOf } from './access-rules.ts'
import type { HttpFlags } from './remote-settings.ts'

const FLAG_NAMES = { hosts: '--hosts', proxies: '--tls-proxies', certificate: '--tls-server-cert-path' }

/** The HTTP flags of `ternmq dashboard` or `ternmq mcp`, converted to the equivalent server settings. */
export interface HttpConfig {
  readonly port: number
  readonly config: Config
  readonly rules: AccessRules
}

/** @throws MqError invalidParameter, badSetting */
export function httpConfigOf(flags: HttpFlags, log: Logger): HttpConfig {
  const { bindAddress, hosts, insecureOpen, tlsProxies, tlsServerCertPath, tlsServerKeyPath } = flags
  const port = requiredInteger({ min: 0, max: 65_535 }, '').parse('--port', flags.port)
  if (Boolean(tlsServerCertPath) !== Boolean(tlsServerKeyPath))
    throw new MqError('invalidParameter', 'Give both --tls-server-cert-path and --tls-server-key-path.')
  const password = process.env[environmentName('tlsServerKeyPassword')]
  const given = {
    flags: {
      ...flagAsSetting('bindAddress', '--bind-address', bindAddress),
      ...flagAsSetting('dashboardHosts', FLAG_NAMES.hosts, hosts),
      ...flagAsSetting('dashboardTlsProxies', FLAG_NAMES.proxies, tlsProxies),
      ...flagAsSetting('dashboardIdleMinutes', '--idle-minutes', flags.idleMinutes),
      ...flagAsSetting('tlsServerCertPath', FLAG_NAMES.certificate, tlsServerCertPath),
      ...flagAsSetting('tlsServerKeyPath', '--tls-server-key-path', tlsServerKeyPath),
    },
    environment: password ? { tlsServerKeyPassword: password } : {},
  }
  const { config } = readConfig({ ...given, runTime: {}, file: {}, paths: { 'run time': '', file: '' } }, log)
  if (!isLoopback(config.bindAddress) && !tlsServerCertPath && !tlsProxies && !insecureOpen)
    throw new MqError(
      'invalidParameter',
      'A login from another machine needs TLS. Add --tls-server-cert-path and --tls-server-key-path, or --tls-proxies if a proxy provides it.',
    )
  return { port, config, rules: { ...accessRulesOf(config), settingNames: FLAG_NAMES } }
}

/** Validates a flag's value and returns it as a setting. Errors name the flag, not the setting. */
function flagAsSetting(name: SettingName, flag: string, text: string | undefined): Record<string, string> {
  if (text === undefined) return {}
  try {
    settingOf(name).parse(flag, text)
  } catch (cause) {
    throw new MqError('invalidParameter', messageOf(cause), { cause })
  }
  return { [name]: text }
}
