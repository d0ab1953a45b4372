import { realUsage } from '../../base/host/real/real-usage.ts'
import type { ServerTls } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import { PeerTrust } from '../../cluster/catalogue/peer-trust.ts'
import { Listeners } from '../../modules/contract/listeners.ts'
import type { Management } from '../../modules/contract/management.ts'
import { START_ID_INFO } from '../../protocol/body/cluster-info.ts'
import type { HandlersByCode } from '../../protocol/frame/request.ts'
import { plainAclHandlers } from '../../security/requests/plain-acl-admin.ts'
import { namesOf, settingOf } from '../config/settings.ts'
import { suggestSetting } from '../config/unsupported-settings.ts'
import { ClientSockets } from './client-sockets.ts'
import type { SharedParts } from './shared-parts.ts'

/** Creates the client listeners of all protocols, wired to the server's settings, authentication and audit log. */
export function listenersOf(parts: SharedParts, tls: ServerTls | undefined): Listeners {
  const { auth, budget, config, histories, host, startId, turn } = parts
  const listeners: Listeners = new Listeners({
    ...{ host, turn, budget },
    protocols: config.protocols,
    settings: config.values,
    isMember: config.values.enableDLegerCommitLog,
    sockets: new ClientSockets(host, config.values, tls),
    authority: auth.authority,
    auditLog: histories.brokerAudit,
    management: managementOf(parts, {
      facts: () => ({ [START_ID_INFO]: startId, ...listeners.facts() }),
      protocols: () => listeners.served,
      endpoints: () => listeners.endpoints,
      acceptRelayed: (connection, protocol) => listeners.acceptRelayed(connection, protocol),
      certificate: () => tls?.credentials.certificate,
    }),
  })
  return listeners
}

function managementOf(
  parts: SharedParts,
  ofListeners: Pick<Management, 'acceptRelayed' | 'certificate' | 'endpoints' | 'facts' | 'protocols'>,
): Management {
  const { auth, config, histories, mayChangeSettings } = parts
  return {
    config: {
      get version() {
        return config.version
      },
      dynamicNames: namesOf(config.table).filter((name) => settingOf(name, config.table).isDynamic),
      properties: () => config.propertiesForTools(),
      change: (texts) => changeSettings(parts, texts),
      checkQuotas: (text) => void settingOf('quotas', config.table).parse('quotas', text),
      mayChange: mayChangeSettings,
      trust: PeerTrust.of(config.values, auth.signer),
    },
    accounts: auth.accounts,
    hostAccounts: auth.hostAccounts,
    usage: realUsage,
    requests: config.modules.flatMap(({ requests }) => requests ?? []),
    leaders: histories.leaders,
    originKey: auth.originKey,
    showsSetting: (name) => config.isShown(name),
    ...ofListeners,
    accountHandlers: (broker) => accountHandlers(parts, broker),
  }
}

/** Applies a runtime settings change. Logs ignored keys, because mqadmin does not print the response's remark. */
function changeSettings({ config, host }: SharedParts, texts: ReadonlyMap<string, string>): string[] {
  const unused = config.change(texts)
  for (const key of unused) {
    const meant = suggestSetting(key)
    const hint = meant === undefined ? '' : `. Did you mean ${meant}?`
    host.log.warn({ key }, `a changed key is not a TernMQ setting and has no effect${hint}`)
  }
  return unused
}

function accountHandlers({ auth }: SharedParts, { settings }: Broker): HandlersByCode[] {
  if (!auth.plainAcl) return [auth.handlers]
  const { advertised, brokerName, brokerClusterName: clusterName } = settings
  const brokerAddr = `${advertised.host}:${advertised.port}`
  return [auth.handlers, plainAclHandlers(auth.plainAcl, { brokerName, clusterName, brokerAddr })]
}
