import { AccessControl } from '../../access/access-control.ts'
import type { Host } from '../../base/host.ts'
import { RELEASE } from '../../base/release.ts'
import { SourceAddresses } from '../../modules/rocketmq/remoting/guard/source-addresses.ts'
import { NamesrvGateway } from '../../modules/rocketmq/remoting/namesrv-gateway.ts'
import { RequestTable } from '../../modules/rocketmq/remoting/requests.ts'
import { KV_FILE } from '../../nameserver/kv-config.ts'
import { NAMESRV_SETTINGS_FILE, NameServer } from '../../nameserver/name-server.ts'
import { namesrvValuesOf } from '../../nameserver/namesrv-config.ts'
import { KEPT_QUEUES_FILE } from '../../nameserver/routes/kept-queues-file.ts'
import { FEATURE_LEVEL_SETTING, OWN_USERS_SETTING } from '../../protocol/body/cluster-info.ts'
import { type Config, settingNames, settingOf } from '../config/settings.ts'
import type { SharedParts } from './shared-parts.ts'
import type { UserGate } from './user-gate.ts'

/** Creates the NameServer of a process. */
export function makeNamesrvGateway({
  auth,
  budget,
  config,
  hasBroker,
  hasOwnBrokers,
  histories,
  host,
  mayChangeSettings,
  turn,
  users,
}: SharedParts & {
  readonly hasBroker: boolean
  readonly hasOwnBrokers: boolean
  readonly users: UserGate
}): NamesrvGateway {
  const { bindAddress, brokerClusterName: clusterName, namesrvDirectPort, namesrvPort } = config.values
  // This can throw, so it precedes the NameServer, whose timer nobody would stop.
  const requests = new RequestTable(config.modules.flatMap((each) => each.requests?.calls ?? []))
  const nameServer = new NameServer({
    host,
    hasOwnBrokers,
    directPort: namesrvDirectPort,
    kvConfigPath: kvConfigPathOf(host, config.values),
    settingsPath: NAMESRV_SETTINGS_FILE.pathIn(config.values.storePathRootDir),
    keptPath: KEPT_QUEUES_FILE.pathIn(config.values.storePathRootDir),
    settings: namesrvValuesOf(config.otherKeys),
    mayChangeConfig: mayChangeSettings,
    startOnly: settingNames.filter((name) => !settingOf(name).isDynamic),
    facts: {
      listenPort: String(namesrvPort),
      bindAddress,
      ...(config.values.authenticationEnabled &&
        !hasBroker && { [OWN_USERS_SETTING]: 'true', [FEATURE_LEVEL_SETTING]: String(RELEASE.level) }),
    },
  })
  const access = new AccessControl({
    protocol: 'rocketmq',
    host,
    authority: auth.authority,
    auditLog: histories.namesrvAudit,
    quotas: undefined,
  })
  const guard = {
    access,
    requests,
    sources: new SourceAddresses(auth.originKey),
    showsSetting: (name: string): boolean => config.isShown(name),
  }
  const namesrv = new NamesrvGateway(nameServer, { guard, host, turn, budget, clusterName, users })
  if (auth.authority) namesrv.add(auth.handlers)
  return namesrv
}

/** Returns the path of the NameServer's key-value file. Uses the store's file if only that one exists. */
function kvConfigPathOf({ disk, log }: Host, { kvConfigPath, storePathRootDir }: Config): string {
  const inStore = KV_FILE.pathIn(storePathRootDir)
  if (kvConfigPath === '') return inStore
  if (disk.statSync(kvConfigPath) || !disk.statSync(inStore)) return kvConfigPath
  log.warn(
    {},
    `kvConfigPath ${kvConfigPath} does not exist, so ${inStore} is used: stop, and move that file there`,
  )
  return inStore
}
