import { WorkSlices } from '../../../../../base/work-slices.ts'
import { mapLazily } from '../../../../../protocol/json/lazy-json.ts'
import { consumersOf, type ListedConsumer } from '../../../model/listing.ts'
import type { ChannelFacts, ConnectionFacts, VhostConnection } from '../../../model/types/clients.ts'
import type { Table } from '../../../model/types/table.ts'
import type { ApiRequest } from './api-request.ts'
import { itemResponse, listOfGroups } from './listing.ts'
import { replyOfAny } from './other-groups.ts'
import { foundOr404, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'

export const connectionRoutes: readonly Route[] = [
  ...['connections', 'vhosts/:vhost/connections', 'connections/username/:user'].map((path) =>
    route(`GET ${path}`, 'management', (call) =>
      listOfGroups(
        call,
        mapLazily(selectedConnections(call), (each) => connectionRow(call, each.facts())),
      ),
    ),
  ),
  route('GET connections/:connection', 'management', async (call) => {
    const [connection] = selectedConnections(call)
    return connection
      ? itemResponse(call, connectionRow(call, connection.facts()))
      : foundOr404(await replyOfAny(call))
  }),
  ...['connections/:connection', 'connections/username/:user'].map((path) =>
    route(`DELETE ${path}`, 'management', async (call) => {
      const connections = [...selectedConnections(call)]
      if (connections.some((each) => each.facts().user !== call.login.name)) call.requireRole('administrator')
      for (const each of connections)
        each.forceClose(call.request.header('x-reason') ?? 'Closed via management plugin')
      if (call.names.has('user')) return (await replyOfAny(call)) ?? NO_CONTENT
      return connections.length > 0 ? NO_CONTENT : foundOr404(await replyOfAny(call))
    }),
  ),
  ...['channels', 'vhosts/:vhost/channels', 'connections/:connection/channels'].map((path) =>
    route(`GET ${path}`, 'management', (call) =>
      listOfGroups(call, channelRows(call, selectedConnections(call))),
    ),
  ),
  route('GET channels/:channel', 'management', async (call) => {
    const name = call.name('channel')
    const rows = [...channelRows(call, selectedConnections(call, name.replace(/ \(\d+\)$/, '')))]
    const row = rows.find((each) => each.name === name)
    return row ? itemResponse(call, row) : foundOr404(await replyOfAny(call))
  }),
  route('GET consumers/:vhost?', 'management', async (call) => listOfGroups(call, await consumerRows(call))),
]

/** The connections that the path names and the user may see. */
export function* selectedConnections(
  call: ApiRequest,
  name: string | undefined = call.names.get('connection'),
): Iterable<VhostConnection> {
  const [seesAll, user] = [call.hasRole('monitor'), call.names.get('user')]
  for (const host of call.monitoredVhosts)
    for (const connection of host.connections) {
      const facts = connection.facts()
      const isNamed = facts.name === (name ?? facts.name) && facts.user === (user ?? facts.user)
      if (isNamed && (seesAll || facts.user === call.login.name)) yield connection
    }
}

/** The consumers of the virtual host or the queue that the path names. */
export async function consumerRows(call: ApiRequest): Promise<Table[]> {
  const [slices, queue] = [new WorkSlices(call.broker.host.clock, 4096), call.names.get('queue')]
  const rows: Table[] = []
  for (const each of consumersOf(call.monitoredVhosts.flatMap(({ connections }) => [...connections]))) {
    if (queue === undefined || each.consumer.queue === queue) rows.push(consumerRow(call, each))
    if (slices.isDue()) await slices.pause()
  }
  return rows
}

function connectionRow({ node }: ApiRequest, facts: ConnectionFacts): Table {
  const { connection_name } = facts.clientProperties
  return {
    ...peerJson(facts),
    vhost: facts.host,
    user: facts.user,
    node,
    type: 'network',
    state: facts.isBlocked ? 'blocked' : 'running',
    protocol: facts.protocol,
    auth_mechanism: facts.mechanism,
    ssl: facts.isTls,
    host: facts.local.host,
    port: facts.local.port,
    connected_at: facts.connectedMs,
    timeout: facts.heartbeatSeconds,
    frame_max: facts.frameBytesMax,
    channel_max: facts.channelsMax,
    channels: facts.channelCount,
    client_properties: facts.clientProperties,
    ...(connection_name !== undefined && { user_provided_name: connection_name }),
  }
}

function* channelRows(call: ApiRequest, connections: Iterable<VhostConnection>): Iterable<Table> {
  for (const connection of connections) {
    const facts = connection.facts()
    for (const channel of connection.channels())
      yield {
        ...channelJson(call, facts, channel),
        vhost: facts.host,
        state: 'running',
        connection_details: peerJson(facts),
        confirm: channel.mode === 'confirm',
        transactional: channel.mode === 'transaction',
        prefetch_count: channel.prefetch,
        global_prefetch_count: channel.globalPrefetch,
        consumer_count: channel.consumers.length,
        messages_unacknowledged: channel.unacked,
        messages_unconfirmed: channel.unconfirmed,
        messages_uncommitted: channel.uncommitted,
      }
  }
}

function consumerRow(call: ApiRequest, { channel, connection, consumer }: ListedConsumer): Table {
  return {
    consumer_tag: consumer.tag,
    queue: { name: consumer.queue, vhost: connection.host },
    channel_details: {
      ...peerJson(connection),
      connection_name: connection.name,
      ...channelJson(call, connection, channel),
    },
    ack_required: consumer.needsAck,
    exclusive: consumer.isExclusive,
    active: consumer.isActive,
    activity_status: consumer.isActive ? 'up' : 'waiting',
    prefetch_count: consumer.prefetch,
    arguments: consumer.arguments,
  }
}

function peerJson({ name, remote }: ConnectionFacts): Table {
  return { name, peer_host: remote.host, peer_port: remote.port }
}

function channelJson({ node }: ApiRequest, { name, user }: ConnectionFacts, { number }: ChannelFacts): Table {
  return { name: `${name} (${number})`, number, node, user }
}
