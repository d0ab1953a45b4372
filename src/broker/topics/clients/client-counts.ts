import { languageName } from '../../../protocol/frame/language.ts'
import type { ClientRegistry } from './client-registry.ts'
import type { Client } from './consumer-group.ts'

/** Counts the connected clients by `protocol:LANGUAGE`. A client in several groups counts once. */
export function clientCounts(clients: ClientRegistry): Map<string, number> {
  const byId = new Map<string, Client>()
  for (const group of clients.consumerGroups)
    for (const client of group.clients) byId.set(client.clientId, client)
  for (const group of clients.producerGroupNames)
    for (const { client } of clients.producers(group)) byId.set(client.clientId, client)
  const counts = new Map<string, number>()
  for (const { channel, language } of byId.values()) {
    const kind = `${channel.protocol}:${languageName(language)}`
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
  }
  return counts
}
