import type { AccessRules } from '../../dashboard/access/http-requester.ts'
import { configuredHost } from '../config/addresses.ts'
import type { Config } from '../config/settings.ts'

export function accessRulesOf(config: Config): AccessRules {
  const { bindAddress, brokerIP1, dashboardHosts, dashboardTlsProxies, tlsServerMode } = config
  return {
    addresses: [bindAddress, brokerIP1, configuredHost(config)],
    hosts: dashboardHosts.split(/[,;\s]+/).filter(Boolean),
    proxies: dashboardTlsProxies.split(',').filter(Boolean),
    isTlsEnforced: tlsServerMode === 'enforcing',
    settingNames: {
      hosts: 'dashboardHosts',
      proxies: 'dashboardTlsProxies',
      certificate: 'tlsServerCertPath',
    },
  }
}
