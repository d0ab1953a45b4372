import { endpointText } from '../../../base/written/address.ts'
import { ADVERTISED_INFO, TERNMQ_VERSION_INFO } from '../../../protocol/body/cluster-info.ts'
import type { Request } from '../../../protocol/frame/request.ts'
import type { GatewayContext, GatewayFactory } from '../../contract/gateway.ts'
import type { LeaderWait, Router, Service, ServiceContext } from '../../contract/service.ts'
import { alertHandlers } from './admin/alert-requests.ts'
import { protocolHandlers } from './admin/protocol-requests.ts'
import { roleCheck, roleHandlers } from './admin/role-requests.ts'
import { tierHandlers } from './admin/tier-requests.ts'
import { trendHandlers } from './admin/trend-requests.ts'
import { upgradeHandlers } from './admin/upgrade-request.ts'
import { leaderHistoryHandlers } from './audit/history-requests.ts'
import { relayHandlers } from './clients/relay-requests.ts'
import { deviceHandlers } from '../../mqtt/admin/requests/device-requests.ts'
import { Sources } from './guard/sources.ts'
import { hostHandlers } from '../../amqp/admin/requests/host-requests.ts'
import { holdersSeenBy, Visit } from '../../amqp/admin/requests/visit.ts'
import { MemberPort } from './member/member-port.ts'
import { memberHandlers } from './member/member-requests.ts'
import { RocketmqGateway } from './rocketmq-gateway.ts'
import { sessionHandlers } from '../../mqtt/admin/requests/session-requests.ts'

/** The remoting protocol in one process. Its gateways also handle the requests that manage the server. */
export class RocketmqService implements Service {
  readonly #context: ServiceContext<object>
  #memberPort: MemberPort | undefined

  constructor(context: ServiceContext<object>) {
    this.#context = context
  }

  async load(): Promise<GatewayFactory> {
    return (context) => this.#gatewayOf(context)
  }

  relay(group: LeaderWait): Router {
    this.#memberPort = new MemberPort(this.#context, group)
    return this.#memberPort
  }

  #gatewayOf({ access, broker, budget, cluster, turn }: GatewayContext): RocketmqGateway {
    const { management } = this.#context
    const { config, leaders, originKey, showsSetting } = management
    const sources = new Sources(originKey)
    const gateway: RocketmqGateway = new RocketmqGateway(broker, {
      ...{ turn, budget, cluster, config },
      guard: { access, sources, showsSetting },
      memberPort: this.#memberPort,
      holdersFor: (request) =>
        holdersSeenBy({ access, broker, management, senders: gateway.senders }, request),
      extendedFacts: () => ({
        [ADVERTISED_INFO]: endpointText(broker.settings.advertised),
        ...management.facts(),
        [TERNMQ_VERSION_INFO]: broker.store.features.release.version,
      }),
    })
    const mayChange = ({ peer }: Request): boolean => config.mayChange(peer)
    for (const family of management.accountHandlers(broker)) gateway.add(family)
    gateway.add(protocolHandlers(management.protocols))
    for (const handlers of [hostHandlers, sessionHandlers])
      gateway.add(handlers({ access, broker, management, senders: gateway.senders }))
    gateway.add(relayHandlers(cluster, management))
    gateway.add(leaderHistoryHandlers(leaders))
    gateway.add(deviceHandlers({ access, broker, management }))
    gateway.add(upgradeHandlers(broker, roleCheck(mayChange, 'the feature level')))
    gateway.add(tierHandlers(broker))
    gateway.add(trendHandlers(broker))
    const visitOf = (request: Request): Visit =>
      new Visit({ access, broker, management, senders: gateway.senders }, request)
    gateway.add(alertHandlers(broker, (peer) => config.mayChange(peer), visitOf))
    if (cluster.roleChanges) gateway.add(roleHandlers(cluster.roleChanges, mayChange))
    if (cluster.memberChanges) gateway.add(memberHandlers(cluster.memberChanges, roleCheck(mayChange)))
    return gateway
  }
}
