import type { Scope } from '../../base/scope.ts'
import { endpointText } from '../../base/written/address.ts'
import { RELAY_CALL } from '../../protocol/peer/relay-call.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { GroupLinks } from './group-links.ts'
import { RelayTickets } from './relay-tickets.ts'
import { readRelayedClient } from './stated-client.ts'

const LEADER_CHECK_MS = 2000

/** Provides `Cluster.relay` while a broker leads a joined group. */
export function relayClients(participant: CatalogueParticipant, scope: Scope): void {
  const { broker, cluster, membership } = participant
  const [links, tickets] = [new GroupLinks(participant), new RelayTickets(broker.host.random, scope)]
  const stopServing = cluster.calls.serve(RELAY_CALL, (order) => {
    for (const ticket of order.drained ?? []) tickets.drain(ticket)
    return {
      address: endpointText(broker.settings.advertised),
      ticket: order.client ? tickets.issue(readRelayedClient(order, membership.settings)) : '',
    }
  })
  cluster.relay = { connect: links.connect, redeem: tickets.redeem }
  scope.every(LEADER_CHECK_MS, () => links.findOutdated())
  scope.onClose(() => {
    stopServing()
    cluster.relay = undefined
  })
}
