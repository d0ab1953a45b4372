import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import type { Feature } from './call.ts'
import { languageOf } from './client-kinds.ts'
import type { GroupCoordinator } from './groups/group-coordinator.ts'
import type { KafkaConnection } from './kafka-connection.ts'
import type { GatewayParts } from './kafka-parts.ts'

/** A client id can have 32 KiB, and the list of all clients must fit into one frame. */
const TEXT_LENGTH_MAX = 255

/** Shows producers, and consumers without a group, to the tools. `ListedMembers` shows the members of groups. */
export function listedClients({ broker }: GatewayParts, coordinator: GroupCoordinator): Feature {
  const { clock } = broker.host
  const connections = new Set<KafkaConnection>()
  const stop = broker.clients.list(function* () {
    const members = broker.clients.consumerGroups.flatMap(({ clients, name }) =>
      clients.flatMap(
        ({ clientId }) =>
          (coordinator.groupOf(name)?.members.get(clientId) ?? coordinator.remote.memberOf(name, clientId))
            ?.declared ?? [],
      ),
    )
    const inGroups = new Set(members.map(({ address, clientId }) => programOf(clientId, address)))
    for (const connection of connections) {
      const { address, fetchesAs, lastActiveMs, producesAs, software } = connection
      const rowOf = (kind: ListedClient['kind'], clientId: string): ListedClient => ({
        // all clients of a library have the same id by default
        client: `${clientId.slice(0, TEXT_LENGTH_MAX)}@${address}`,
        kind,
        group: '',
        address,
        language: languageOf(software.name),
        version: software.version.slice(0, TEXT_LENGTH_MAX),
        protocol: 'kafka',
        heartbeatMs: Math.round(clock.nowMs() - clock.monoMs() + lastActiveMs),
      })
      if (producesAs !== undefined) yield rowOf('producer', producesAs)
      if (fetchesAs !== undefined && !inGroups.has(programOf(fetchesAs, address)))
        yield rowOf('consumer', fetchesAs)
    }
  })
  return {
    handlers: [],
    connectionOpened: (connection) => connections.add(connection),
    connectionClosed: (connection) => connections.delete(connection),
    stop,
  }
}

/** A member fetches on another connection than that of its heartbeats, so the port is left out. */
function programOf(clientId: string, address: string): string {
  return `${clientId}@${address.slice(0, address.lastIndexOf(':'))}`
}
