import { endpointText } from '../../../base/written/address.ts'
import { trafficInfoOf } from '../../../broker/admin/runtime-info.ts'
import { ADVERTISED_INFO, TERNMQ_VERSION_INFO } from '../../../protocol/body/cluster-info.ts'
import type { Request } from '../../../protocol/frame/request.ts'
import { roleCheck } from '../../contract/admin-handlers.ts'
import type { GatewayContext, GatewayFactory } from '../../contract/gateway.ts'
import type { AdminParts, Visibility } from '../../contract/management.ts'
import type { LeaderWait, Router, Service, ServiceContext } from '../../contract/service.ts'
import { alertHandlers } from './admin/alert-requests.ts'
import { protocolHandlers } from './admin/protocol-requests.ts'
import { roleHandlers } from './admin/role-requests.ts'
import { tierHandlers } from './admin/tier-requests.ts'
import { trendHandlers } from './admin/trend-requests.ts'
import { upgradeHandlers } from './admin/upgrade-request.ts'
import { leaderHistoryHandlers } from './audit/history-requests.ts'
import { relayHandlers } from './clients/relay-requests.ts'
import { SourceAddresses } from './guard/source-addresses.ts'
import { MemberPort } from './member/member-port.ts'
import { memberHandlers } from './member/member-requests.ts'
import { RequestTable } from './requests.ts'
import { RocketmqGateway } from './rocketmq-gateway.ts'

/** The remoting protocol's service in one process. Its gateways also handle the server's admin requests. */
export class RocketmqService implements Service {
  readonly #context: ServiceContext<object>
  readonly #requests: RequestTable
  #memberPort: MemberPort | undefined

  constructor(context: ServiceContext<object>) {
    this.#context = context
    this.#requests = new RequestTable(context.management.requests.flatMap(({ calls }) => calls))
  }

  async load(): Promise<GatewayFactory> {
    return (context) => this.#gatewayOf(context)
  }

  relay(group: LeaderWait): Router {
    this.#memberPort = new MemberPort(this.#context, group, this.#requests)
    return this.#memberPort
  }

  #gatewayOf({ access, broker, budget, cluster, turn }: GatewayContext): RocketmqGateway {
    const { management } = this.#context
    const { config, leaders, originKey, showsSetting } = management
    const sources = new SourceAddresses(originKey)
    const gateway: RocketmqGateway = new RocketmqGateway(broker, {
      ...{ turn, budget, cluster, config },
      guard: {
        access,
        requests: this.#requests,
        sources,
        showsSetting,
        moduleVerdict: (test) => management.requests.map((each) => each.verdict?.(parts, test)).find(Boolean),
      },
      memberPort: this.#memberPort,
      visibilityOf: (request) => visibilityOf(request),
      holdersFor: (request) =>
        broker.retention.holders.textFor(({ name, owner }) =>
          owner && 'vhost' in owner
            ? visibilityOf(request).sees({ kind: 'queue', vhost: owner.vhost, name })
            : (owner?.topics.some(gateway.senders.readableTopics(request)) ?? true),
        ),
      extendedFacts: () => ({
        [ADVERTISED_INFO]: endpointText(broker.settings.advertised),
        ...management.facts(),
        ...trafficInfoOf(broker),
        [TERNMQ_VERSION_INFO]: broker.store.features.release.version,
      }),
    })
    const parts: AdminParts = { access, broker, cluster, management, senders: gateway.senders }
    const visibilityOf = (request: Request): Required<Visibility> => {
      const all = management.requests.flatMap((each) => each.visibility?.(parts, request) ?? [])
      return {
        sees: (name) => all.some((each) => each.sees(name)),
        seesFormer: (name) => all.some((each) => each.seesFormer?.(name) ?? each.sees(name)),
        seesClientsOf: (user) => all.some((each) => each.seesClientsOf?.(user)),
      }
    }
    const mayChange = ({ peer }: Request): boolean => config.mayChange(peer)
    for (const family of management.accountHandlers(broker)) gateway.add(family)
    gateway.add(protocolHandlers(management.protocols))
    for (const each of management.requests) gateway.add(each.handlers(parts))
    gateway.add(relayHandlers(cluster, management))
    gateway.add(leaderHistoryHandlers(leaders))
    gateway.add(upgradeHandlers(broker, roleCheck(mayChange, 'the feature level')))
    gateway.add(tierHandlers(broker))
    gateway.add(trendHandlers(broker))
    gateway.add(alertHandlers(broker, (peer) => config.mayChange(peer), visibilityOf))
    if (cluster.roleChanges) gateway.add(roleHandlers(cluster.roleChanges, mayChange))
    if (cluster.memberChanges) gateway.add(memberHandlers(cluster.memberChanges, roleCheck(mayChange)))
    return gateway
  }
}
