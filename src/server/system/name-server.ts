import type { Host } from '../../base/host.ts'
import { endpointText } from '../../base/written/address.ts'
import type { AuditLog } from '../../broker/audit/audit-log.ts'
import { alertHandlers } from '../../gateways/rocketmq/admin/alert-requests.ts'
import { permissionTestHandlers } from '../../gateways/rocketmq/admin/permission-test.ts'
import { plainAclHandlers } from '../../gateways/rocketmq/admin/plain-acl-admin.ts'
import { roleCheck } from '../../gateways/rocketmq/admin/role-requests.ts'
import { upgradeHandlers } from '../../gateways/rocketmq/admin/upgrade-request.ts'
import { leaderHistoryHandlers } from '../../gateways/rocketmq/audit/history-requests.ts'
import type { AuditParts } from '../../gateways/rocketmq/audit/request-audit.ts'
import { kafkaHandlers } from '../../gateways/rocketmq/clients/kafka-requests.ts'
import { Sources } from '../../gateways/rocketmq/guard/sources.ts'
import { NamesrvGateway } from '../../gateways/rocketmq/namesrv-gateway.ts'
import { RocketmqGateway } from '../../gateways/rocketmq/rocketmq-gateway.ts'
import { NameServer } from '../../nameserver/name-server.ts'
import { namesrvValuesOf } from '../../nameserver/namesrv-config.ts'
import {
  ADVERTISED_INFO,
  GRPC_ADDRESS_INFO,
  GRPC_MARKS_INFO,
  GRPC_OFF_INFO,
  OWN_USERS_SETTING,
  START_ID_INFO,
  TERNMQ_VERSION_INFO,
} from '../../protocol/body/cluster-info.ts'
import type { HandlerFamily } from '../../protocol/frame/request.ts'
import type { RemotingConnection } from '../../remoting/remoting-connection.ts'
import type { Auth } from '../../security/auth.ts'
import { haAddressOf } from '../config/addresses.ts'
import { meantSetting } from '../config/foreign-settings.ts'
import { type Config, isSettingName, settingNames, settingOf } from '../config/settings.ts'
import type { GatewayKind, GatewayParts, GatewayPort, SharedParts } from './gateway.ts'

/** The VIP port is the port of the broker minus this. */
const VIP_DISTANCE = 2

/** Logs the keys without effect, because mqadmin does not print the remark that names them. */
function changeSettings({ broker, config }: GatewayParts, texts: ReadonlyMap<string, string>): string[] {
  const unused = config.change(texts)
  for (const key of unused) {
    const meant = meantSetting(key)
    const hint = meant === undefined ? '' : `. Did you mean ${meant}?`
    broker.host.log.warn({ key }, `a changed key is not a TernMQ setting and has no effect${hint}`)
  }
  return unused
}

/** RocketMQ's remoting protocol. Every broker has it. */
export const rocketmqGateway = {
  ports: ({ broker, config }: GatewayParts): GatewayPort[] =>
    brokerPorts(config.values.listenPort, (broker.settings.direct ?? broker.settings.advertised).port),

  /** @param connections see `RocketmqGatewayParts` */
  make(parts: GatewayParts, connections?: ReadonlyMap<number, RemotingConnection>): RocketmqGateway {
    const { auth, broker, budget, config, mayChangeSettings, namesrvAddrs, onNameLost, onNameWanted, turn } =
      parts
    const { advertised, direct } = broker.settings
    const { registerNameServerPeriod } = config.values
    const audit = auditPartsOf(auth, parts.histories.brokerAudit)
    const gateway = new RocketmqGateway(broker, {
      audit,
      turn,
      budget,
      connections,
      signer: auth.signer,
      direct: parts.direct,
      extendedFacts: () => ({
        [ADVERTISED_INFO]: endpointText(advertised),
        [START_ID_INFO]: parts.startId,
        [GRPC_MARKS_INFO]: parts.grpcPort.marks.join(' '),
        ...grpcFactsOf(parts),
        ...parts.kafkaPort?.facts,
        [TERNMQ_VERSION_INFO]: broker.store.features.release.version,
      }),
      ...(onNameLost && { onNameLost }),
      ...(onNameWanted && { onNameWanted }),
      config: {
        get version() {
          return config.version
        },
        dynamicNames: settingNames.filter((name) => settingOf(name).isDynamic),
        properties: () => config.shown(),
        change: (texts) => changeSettings(parts, texts),
        mayChange: mayChangeSettings,
      },
      registration: {
        namesrvAddrs,
        history: parts.registrationHistory,
        startId: parts.startId,
        directAddr: direct && endpointText(direct),
        periodMs: registerNameServerPeriod,
        haServerAddr: endpointText(haAddressOf(config.values, broker.settings)),
      },
    })
    for (const family of authFamilies(parts)) gateway.add(family)
    gateway.add(permissionTestHandlers(auth.authority, audit.sources))
    gateway.add(leaderHistoryHandlers(parts.histories.leaders))
    gateway.add(
      upgradeHandlers(
        broker,
        roleCheck(({ peer }) => mayChangeSettings(peer), 'the feature level'),
      ),
    )
    gateway.add(kafkaHandlers(parts.kafkaPort))
    broker.kafkaFigures = parts.kafkaPort
    broker.alerting = parts.alerting
    gateway.add(alertHandlers(broker, mayChangeSettings))
    return gateway
  },
} satisfies GatewayKind

/**
 * The main port and the VIP port of a broker.
 * @param port the one that it uses; another one than `listenPort` if that is 0
 */
export function brokerPorts(listenPort: number, port: number): GatewayPort[] {
  const main = { what: 'the broker', setting: 'listenPort', port } as const
  if (listenPort <= VIP_DISTANCE) return [main]
  return [main, { ...main, what: "the broker's VIP listener", port: listenPort - VIP_DISTANCE }]
}

function auditPartsOf({ authority, originKey }: Auth, auditLog: AuditLog): AuditParts {
  const showsSetting = (name: string): boolean => isSettingName(name) && !settingOf(name).isSecret
  return { auditLog, authority, sources: new Sources(originKey), showsSetting }
}

function grpcFactsOf({ grpcPort: { advertised, offReason = '' } }: SharedParts): Record<string, string> {
  return advertised ? { [GRPC_ADDRESS_INFO]: endpointText(advertised) } : { [GRPC_OFF_INFO]: offReason }
}

/** Handlers for requests that manage users, permissions and accounts. */
function authFamilies({ auth, broker }: GatewayParts): HandlerFamily[] {
  if (!auth.plainAcl) return [auth.handlers]
  const { advertised, brokerName, brokerClusterName: clusterName } = broker.settings
  const brokerAddr = `${advertised.host}:${advertised.port}`
  return [auth.handlers, plainAclHandlers(auth.plainAcl, { brokerName, clusterName, brokerAddr })]
}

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
}: SharedParts & {
  readonly host: Host
  readonly hasBroker: boolean
  readonly hasOwnBrokers: boolean
}): NamesrvGateway {
  const { bindAddress, brokerClusterName: clusterName, namesrvDirectPort, namesrvPort } = config.values
  const nameServer = new NameServer({
    host,
    hasOwnBrokers,
    directPort: namesrvDirectPort,
    kvConfigPath: kvConfigPathOf(host, config.values),
    settingsPath: `${config.values.storePathRootDir}/namesrv/dynamic.json`,
    settings: namesrvValuesOf(config.otherKeys),
    mayChangeConfig: mayChangeSettings,
    startOnly: settingNames.filter((name) => !settingOf(name).isDynamic),
    facts: {
      listenPort: String(namesrvPort),
      bindAddress,
      ...(config.values.authenticationEnabled && !hasBroker && { [OWN_USERS_SETTING]: 'true' }),
    },
  })
  const audit = auditPartsOf(auth, histories.namesrvAudit)
  const namesrv = new NamesrvGateway(nameServer, { audit, host, turn, budget, clusterName })
  if (auth.authority) {
    namesrv.add(auth.handlers)
    namesrv.protect(auth.authority)
  }
  return namesrv
}

/** Keys that the store has already are not left behind. */
function kvConfigPathOf({ disk, log }: Host, { kvConfigPath, storePathRootDir }: Config): string {
  const inStore = `${storePathRootDir}/namesrv/kvConfig.json`
  if (kvConfigPath === '') return inStore
  if (disk.statSync(kvConfigPath) || !disk.statSync(inStore)) return kvConfigPath
  log.warn(
    {},
    `kvConfigPath ${kvConfigPath} does not exist, so ${inStore} is used: stop, and move that file there`,
  )
  return inStore
}
