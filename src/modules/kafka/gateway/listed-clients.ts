import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import type { ApiFamily } from './call.ts'
import { languageOf } from './client-kinds.ts'
import type { GroupCoordinator } from './groups/group-coordinator.ts'
import type { KafkaConnection } from './kafka-connection.ts'
import type { GatewayParts } from './kafka-parts.ts'

/** Client ids are cut to this length, because each can have 32 KiB and the client list must fit into one frame. */
const TEXT_LENGTH_MAX = 255

/** Shows producers, and consumers without a group, to the tools. `ListedMembers` shows the members of groups. */
export function listedClients({ broker }: GatewayParts, coordinator: GroupCoordinator): ApiFamily {
  const { clock } = broker.host
  const connections = new Set<KafkaConnection>()
  const stop = broker.clients.addListSource(function* () {
    const members = broker.clients.consumerGroups.flatMap(
      ({ name }) => coordinator.groupOf(name)?.members.all ?? coordinator.remote.membersOf(name),
    )
    const inGroups = new Set(
      members.map(({ declared }) => clientProcessKeyOf(declared.clientId, declared.address)),
    )
    for (const connection of connections) {
      const { address, fetchesAs, lastActiveMs, producesAs, software } = connection
      const rowOf = (kind: ListedClient['kind'], clientId: string): ListedClient => ({
        // Add the address, because all clients of a library have the same id by default.
        client: `${clientId.slice(0, TEXT_LENGTH_MAX)}@${address}`,
        kind,
        group: '',
        address,
        language: languageOf(software.name),
        version: software.version.slice(0, TEXT_LENGTH_MAX),
        protocol: 'kafka',
        user: connection.caller.user,
        library: software.name.slice(0, TEXT_LENGTH_MAX),
        heartbeatMs: Math.round(clock.nowMs() - clock.monoMs() + lastActiveMs),
      })
      if (producesAs !== undefined) yield rowOf('producer', producesAs)
      if (fetchesAs !== undefined && !inGroups.has(clientProcessKeyOf(fetchesAs, address)))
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

/** Identifies a client process by id and IP. No port: a member fetches and heartbeats on different connections. */
function clientProcessKeyOf(clientId: string, address: string): string {
  return `${clientId}@${address.slice(0, address.lastIndexOf(':'))}`
}
